using System.Collections.Generic;
using System.ComponentModel;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.Cli.Sockets;

/// <summary>The poller for Linux. Idle sockets cost nothing.</summary>
internal sealed class EpollPoller : IPoller
{
    private const int EventsMax = 256;
    private const int CloseOnExec = 0x80000;
    private const int Add = 1;
    private const int Remove = 2;
    private const int Modify = 3;
    private const int Input = 0x1;
    private const int Output = 0x4;
    private const int Failure = 0x8 | 0x10;
    private const int EdgeTriggered = int.MinValue;

    /// <summary>The 32-bit words of a <c>struct epoll_event</c>: the events, padding except on x64, and two of data.
    /// </summary>
    private static readonly int EventWords = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 3 : 4;

    private readonly Dictionary<int, LoopSocket> _watched = [];
    private readonly int[] _events = new int[EventsMax * EventWords];
    private readonly int _epoll = Check(NativeMethods.EpollCreate(CloseOnExec));
    private readonly int _signal = Check(NativeMethods.EventCreate(0, CloseOnExec));

    /// <remarks>Each write to the eventfd is an edge, so it is never read.</remarks>
    internal EpollPoller() => Control(Add, _signal, Input | EdgeTriggered);

    public void Watch(LoopSocket socket, Readiness before, Readiness after)
    {
        int descriptor = (int)socket.Socket.Handle;
        if (after == Readiness.None)
        {
            // Without this, epoll would still report a failure.
            Control(Remove, descriptor, 0);
            _ = _watched.Remove(descriptor);
            return;
        }

        int events = ((after & Readiness.Read) != 0 ? Input : 0) | ((after & Readiness.Write) != 0 ? Output : 0);
        _watched[descriptor] = socket;
        Control(before == Readiness.None ? Add : Modify, descriptor, events);
    }

    public void Poll(bool mayBlock, List<(LoopSocket Socket, Readiness Ready)> ready)
    {
        int count = NativeMethods.EpollWait(_epoll, _events, EventsMax, mayBlock ? -1 : 0);
        count = count < 0 && Marshal.GetLastPInvokeError() == IO.Ring.Errno.Interrupted ? 0 : Check(count);
        for (int i = 0; i < count; i++)
        {
            (int events, int descriptor) = (_events[i * EventWords], _events[((i + 1) * EventWords) - 1]);
            if (descriptor != _signal)
            {
                Readiness read = (events & (Input | Failure)) != 0 ? Readiness.Read : Readiness.None;
                Readiness write = (events & (Output | Failure)) != 0 ? Readiness.Write : Readiness.None;
                ready.Add((_watched[descriptor], read | write));
            }
        }
    }

    public void Wake()
    {
        int result = NativeMethods.EventWrite(_signal, 1);
        Invariant.Holds(result == 0);
    }

    public void Dispose()
    {
        _ = NativeMethods.Close(_signal);
        _ = NativeMethods.Close(_epoll);
    }

    private static int Check(int result) =>
        result >= 0 ? result : throw new Win32Exception(Marshal.GetLastPInvokeError());

    /// <summary>The descriptor goes into the last word of the data.</summary>
    private void Control(int operation, int descriptor, int events) =>
        _ = Check(NativeMethods.EpollControl(_epoll, operation, descriptor, [events, 0, descriptor, descriptor]));
}
