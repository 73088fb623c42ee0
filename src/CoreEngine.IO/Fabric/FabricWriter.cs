using CoreEngine.IO.Ring;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>Starts one link's remote writes, each of which notifies the target.</summary>
/// <param name="notifiesSeparately">See <see cref="FabricOptions.NotifiesSeparately"/>.</param>
internal sealed class FabricWriter(FabricEndpoint endpoint, bool notifiesSeparately)
{
    private NativeMethods.FabricWrite _notification;

    /// <summary>Whether data has been written whose notification has yet to be sent.</summary>
    internal bool HasPendingNotify { get; private set; }

    internal void Reset() => HasPendingNotify = false;

    /// <summary>Starts a write: zero, <c>-EAGAIN</c> when nothing was started, or an error.</summary>
    internal int Write(in NativeMethods.FabricWrite write)
    {
        int result = Notify();
        if (result != 0 || !notifiesSeparately)
        {
            return result != 0 ? result : endpoint.Write(in write);
        }

        NativeMethods.FabricWrite part = write;
        part.Silent = 1;
        result = endpoint.Write(in part);
        if (result != 0)
        {
            return result;
        }

        _notification = write;
        _notification.Length = 0;
        HasPendingNotify = true;
        result = Notify();
        return result == -Errno.WouldBlock ? 0 : result;
    }

    /// <summary>Sends the pending notification, if any. Returns zero, <c>-EAGAIN</c> or an error.</summary>
    internal int Notify()
    {
        int result = HasPendingNotify ? endpoint.Write(in _notification) : 0;
        HasPendingNotify &= result != 0;
        return result;
    }
}
