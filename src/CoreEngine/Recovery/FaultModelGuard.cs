using System.Threading;

namespace CoreEngine.Recovery;

/// <summary>Keeps an engine to one protocol. The first group that is stored or opened decides which.</summary>
/// <remarks>Groups share connections, and a lying peer could use a Raft group to block or redirect them.</remarks>
internal sealed class FaultModelGuard
{
    private const int Undecided = -1;

    private int _protocol = Undecided;

    /// <summary>Any thread.</summary>
    /// <returns>True if this call decided the protocol.</returns>
    /// <exception cref="EngineOpenException">The engine uses the other protocol.</exception>
    internal bool Require(ProtocolKind protocol, string name)
    {
        int current = Interlocked.CompareExchange(ref _protocol, (int)protocol, Undecided);
        RequireEqual(current == Undecided ? protocol : (ProtocolKind)current, protocol, name);
        return current == Undecided;
    }

    internal static void RequireEqual(ProtocolKind current, ProtocolKind wanted, string name)
    {
        if (current != wanted)
        {
            throw new EngineOpenException(
                $"'{name}' uses {wanted}, but this engine has {current} groups. An engine has one fault model, and "
                + "documents count as Raft; use a second engine with its own data directory");
        }
    }
}
