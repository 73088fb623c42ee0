using CoreEngine.IO.Ring;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>Starts one link's remote writes, each of which notifies the target. Shard's thread only.</summary>
/// <param name="ringsApart">See <see cref="FabricOptions.RingsApart"/>.</param>
internal sealed class FabricPen(FabricEndpoint endpoint, bool ringsApart)
{
    private NativeMethods.FabricWrite _owed;

    /// <summary>Whether data has been written whose notification has yet to be sent.</summary>
    internal bool Owes { get; private set; }

    internal void Reset() => Owes = false;

    /// <summary>Starts a write: zero, <c>-EAGAIN</c> when nothing was started, or an error.</summary>
    internal int Write(in NativeMethods.FabricWrite write)
    {
        int result = Ring();
        if (result != 0 || !ringsApart)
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

        _owed = write;
        _owed.Length = 0;
        Owes = true;
        result = Ring();
        return result == -Errno.WouldBlock ? 0 : result;
    }

    /// <summary>Sends the pending notification, if any. Returns zero, <c>-EAGAIN</c> or an error.</summary>
    internal int Ring()
    {
        int result = Owes ? endpoint.Write(in _owed) : 0;
        Owes &= result != 0;
        return result;
    }
}
