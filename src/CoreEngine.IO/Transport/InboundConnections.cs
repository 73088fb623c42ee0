using System.Net;

namespace CoreEngine.IO.Transport;

/// <summary>Validates and answers the hellos of one shard's accepted connections, then runs each on a thread.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class InboundConnections(TransportState state, LinkTable links)
{
    internal TransportState State => state;

    /// <summary>Takes ownership of a port whose hello has been received.</summary>
    /// <returns>False if no thread could be started; the caller keeps the port.</returns>
    internal bool TryTake(SocketPort port, Hello hello, string remote) =>
        state.TryStartThread($"coreengine-accepted-{remote}", () => Serve(port, hello, remote));

    /// <summary>The thread of one accepted connection, from its hello until it ends.</summary>
    private void Serve(SocketPort port, in Hello hello, string remote)
    {
        PeerLink? entered = null;
        bool isTaken = false;
        try
        {
            if (!state.TryAdd(port))
            {
                return;
            }

            if ((hello.Features & Hello.Continues) != 0)
            {
                isTaken = TryAcceptMove(port, hello, remote);
                return;
            }

            if (Handshake(port, hello, remote, out entered) is { } connection)
            {
                connection.Run();
                connection.Release();
            }
        }
        finally
        {
            if (!isTaken)
            {
                state.Release(port);
            }

            entered?.Accepted.Leave();
        }
    }

    /// <summary>Moves an established connection to this port.</summary>
    /// <returns>False if the move is refused; the caller keeps the port.</returns>
    private bool TryAcceptMove(SocketPort port, in Hello hello, string remote)
    {
        HelloRefusal refusal = hello.ValidateRequest(state.Options);
        IConnection? connection = refusal == HelloRefusal.None ? links.Find(hello.Replica)?.ConnectionOf(hello) : null;

        Hello yes = ReplyTo(hello, HelloRefusal.None, state.Options);
        yes = yes with { Features = yes.Features | Hello.Continues };
        if (connection is not null && connection.TryMoveTo(port, () => HelloExchange.TrySend(port, yes)))
        {
            return true;
        }

        refusal = refusal == HelloRefusal.None ? HelloRefusal.Stale : refusal;
        _ = HelloExchange.TrySend(port, ReplyTo(hello, refusal, state.Options));
        Acceptor.Refuse(state, refusal, remote, $" (replica {hello.Replica} renews {hello.Lane})");
        return false;
    }

    /// <summary>Validates the dialer's hello, replies, and installs the connection.</summary>
    /// <param name="entered">The link whose connection slot was taken, even if a later step failed.</param>
    private IConnection? Handshake(SocketPort port, in Hello hello, string remote, out PeerLink? entered)
    {
        HelloRefusal refusal = Admit(hello, out PeerLink? link);
        entered = refusal == HelloRefusal.None ? link : null;
        if (!HelloExchange.TrySend(port, ReplyTo(hello, refusal, state.Options)) && refusal == HelloRefusal.None)
        {
            refusal = HelloRefusal.Closed;
        }

        if (refusal == HelloRefusal.None)
        {
            ConnectionIdentity identity = new(hello.Replica, hello.Lane, hello.Incarnation, hello.Session)
            {
                CanMove = (hello.Features & Hello.CanMove) != 0,
            };
            IConnection connection = state.Maker.Make(state, link!, port, identity);
            if (link!.TryInstall(connection, isDialed: false))
            {
                return connection;
            }

            connection.Release();
            refusal = HelloRefusal.Stale;
        }

        string detail = refusal == HelloRefusal.Version && Hello.IsTooOld(hello.Features)
            ? $" (replica {hello.Replica} {Hello.TooOld})"
            : $" (from replica {hello.Replica} of cluster {hello.Cluster}, {hello.Lane})";
        Acceptor.Refuse(state, refusal, remote, detail);
        return null;
    }

    internal static Hello ReplyTo(in Hello hello, HelloRefusal refusal, TransportOptions options) => new(
        Hello.OwnVersionMin,
        Hello.OwnVersionMax,
        hello.Lane,
        refusal,
        options.Replica,
        hello.Replica,
        options.Incarnation,
        options.Cluster,
        Hello.FeaturesOf(options),
        hello.Session,
        hello.Shard,
        options.Shards);

    /// <summary>Validates a dialer's hello, and takes one of its link's connection slots.</summary>
    internal HelloRefusal Admit(in Hello hello, out PeerLink? link)
    {
        link = null;
        HelloRefusal refusal = hello.ValidateRequest(state.Options);
        if (refusal != HelloRefusal.None)
        {
            return refusal;
        }

        uint replica = hello.Replica;
        link = links.Find(replica);
        if (link is null && state.Options.AcceptsUnknown && replica != state.Options.Replica && replica != 0)
        {
            // This may be a joining replica. Its real address comes later, with the membership.
            var where = new TransportPeer(replica, new IPEndPoint(IPAddress.Loopback, 0));
            link = links.FindOrAdd(where, isDialer: false, isNonMember: true);
        }

        if (link is null)
        {
            return HelloRefusal.UnknownReplica;
        }

        if (link.IsDialer && replica < state.Options.Replica)
        {
            link.Yield();
        }

        if (link.IsDialer && !link.TryReverse())
        {
            return HelloRefusal.WrongDirection;
        }

        if (link.IsStale(hello.Session))
        {
            return HelloRefusal.Stale;
        }

        // The reply must reach the dialer before its own timeout.
        return link.Accepted.TryEnter(state.Options.HandshakeTimeout / 2) ? HelloRefusal.None : HelloRefusal.PeerLimit;
    }
}
