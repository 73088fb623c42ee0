// Goal: the transport on the ring does what the seam says, also when sends are cut short, receives are taken back by
// force and buffers run out. Method: the suite of all transports in both ways of sending; then entries that are changed
// on their way to a real kernel.
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>The suite, for sends that leave with the ring.</summary>
public sealed class RingTransportConformanceTests : StreamTransportConformance
{
    private protected override bool MayChangeThreads => false;

    private protected override MadeTransport Make(TransportOptions options) =>
        PumpedTransport.Make(options, sendsFirst: false);
}

/// <summary>The suite, for sends that are tried at once.</summary>
public sealed class RingTransportSendsFirstConformanceTests : StreamTransportConformance
{
    private protected override bool MayChangeThreads => false;

    private protected override MadeTransport Make(TransportOptions options) =>
        PumpedTransport.Make(options, sendsFirst: true);
}

/// <summary>The suite, with few small buffers: the kernel finds none at every turn, and frames lie in many.</summary>
public sealed class RingTransportFewBuffersConformanceTests : StreamTransportConformance
{
    private protected override bool MayChangeThreads => false;

    private protected override MadeTransport Make(TransportOptions options)
    {
        return PumpedTransport.Make(
            options, sendsFirst: false, static () => [new UringBuffers(0, 4, 300), new UringBuffers(1, 4, 5000)]);
    }
}

/// <summary>The suite, while the kernel's answers are bad ones again and again.</summary>
public sealed class RingTransportFaultsConformanceTests : StreamTransportConformance
{
    private protected override bool MayChangeThreads => false;

    private protected override MadeTransport Make(TransportOptions options)
    {
        MadeTransport made = PumpedTransport.Make(options, sendsFirst: false);
        var faults = new EntryFaults();
        ((PumpedTransport)made.Transport).Network.Rewriter = faults.Change;
        return made;
    }

    /// <summary>Cuts every second send short, and lets others and receives end as if the kernel had refused
    /// them.</summary>
    internal sealed class EntryFaults
    {
        private static readonly int[] Refusals =
            [-Errno.WouldBlock, -Errno.Interrupted, -Errno.Cancelled, -Errno.NoBuffers];

        private int _sends;
        private int _receives;

        internal void Change(ref UringEntry entry)
        {
            switch (entry.Op)
            {
                case UringOp.Send when ++_sends % 5 == 0:
                    Refuse(ref entry, Refusals[_sends / 5 % 3]);
                    break;
                case UringOp.Send when _sends % 2 == 0:
                    entry.Length = (entry.Length + 1) / 2;
                    break;
                case UringOp.Receive when ++_receives % 3 != 0:
                    Refuse(ref entry, Refusals[_receives % 4]);
                    break;
                default:
                    break;
            }
        }

        /// <summary>The kernel does nothing, and says what it is told to say.</summary>
        private static void Refuse(ref UringEntry entry, int result) => entry = new UringEntry
        {
            Op = UringOp.Nothing,
            OpFlags = UringEntry.InjectResult,
            Length = unchecked((uint)result),
            UserData = entry.UserData,
        };
    }
}
