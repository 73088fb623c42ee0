using System;
using System.Collections.Generic;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Another replica's ID and listen address.</summary>
internal sealed record TransportPeer(uint Replica, EndPoint Address);

/// <summary>The settings of one transport.</summary>
internal sealed record TransportOptions
{
    public required uint Replica { get; init; }

    /// <summary>This replica's incarnation, sent in every hello.</summary>
    public required ulong Incarnation { get; init; }

    /// <summary>Connections from any other cluster are refused.</summary>
    public required ClusterId Cluster { get; init; }

    /// <summary>Exactly this address is bound; port 0 lets the system choose.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>The other replicas. Of each pair, the replica with the lower ID dials.</summary>
    public required IReadOnlyList<TransportPeer> Peers { get; init; }

    /// <summary>Seeds the backoff jitter and the session IDs. Differs between process starts.</summary>
    public required ulong Seed { get; init; }

    /// <summary>Signals, from any thread, that input is available. Must be quick and not call the transport.</summary>
    public required Action Wake { get; init; }

    /// <summary>Logs state changes and refusals, from any thread. Never called on the hot path.</summary>
    public required Action<LogEvent, string> Log { get; init; }

    /// <summary>
    /// Given a replica ID and incarnation, returns false if that replica is known under another incarnation. Called
    /// from any thread during a handshake.
    /// </summary>
    public Func<uint, ulong, bool> Admits { get; init; } = static (_, _) => true;

    /// <summary>Is given a replica's ID and the feature bits of its hello, on any thread.</summary>
    public Action<uint, ulong>? OnFeatures { get; init; }

    /// <summary>Whether replicas missing from <see cref="Peers"/> may connect, up to the member limit.</summary>
    public bool AcceptsUnknown { get; init; }

    /// <summary>
    /// Whether to dial peers with lower IDs too, because they may not know this replica yet. Once such a peer dials,
    /// this side yields.
    /// </summary>
    public bool DialsAll { get; init; }

    /// <summary>The TLS certificate and trusted roots, or null for plaintext. Owned by the caller.</summary>
    public CredentialStore? Credentials { get; init; }

    /// <summary>Allows unencrypted data outside loopback.</summary>
    public bool TrustedNetwork { get; init; }

    /// <summary>The provider that carries the data of these connections; null if they carry it themselves.</summary>
    public string? FabricProvider { get; init; }

    /// <summary>The zero-based shard that this transport serves. It links to the same shard of each peer.</summary>
    public byte Shard { get; init; }

    /// <summary>This replica's shard count, which every peer must match.</summary>
    public byte Shards { get; init; } = 1;

    /// <summary>A connection that has not completed its hello by then is closed.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long attempts to connect may fail before that is a warning.</summary>
    public TimeSpan WarningAfter { get; init; }

    /// <summary>The initial backoff before redialing.</summary>
    public TimeSpan BackoffMin { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>The maximum backoff. A connection that lasted at least this long resets the backoff.</summary>
    public TimeSpan BackoffMax { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long <see cref="IDisposable.Dispose"/> waits for threads.</summary>
    public TimeSpan CloseTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The send queue limit of one control connection.</summary>
    public int ControlQueueBytesMax { get; init; } = 1024 * 1024;

    /// <summary>The send queue limit of one bulk connection.</summary>
    public int BulkQueueBytesMax { get; init; } = 8 * 1024 * 1024;

    /// <summary>Reading from a connection pauses at this many unconsumed bytes.</summary>
    public int InboundBytesMax { get; init; } = 4 * 1024 * 1024;

    /// <summary>The limit on accepted connections whose hello has not arrived yet.</summary>
    public int HandshakesMax { get; init; } = 32;

    /// <summary>The limit on connections accepted from one peer, including those being closed.</summary>
    public int ConnectionsPerPeerMax { get; init; } = 8;

    /// <summary>Starts a thread. Tests replace it to simulate a process that is out of resources.</summary>
    public Action<Thread> StartThread { get; init; } = static thread => thread.Start();

    /// <summary>Looks up a host name and may block. Tests replace it.</summary>
    public Func<string, IPAddress[]> Resolve { get; init; } = Dns.GetHostAddresses;

    internal LoopbackCause LoopbackCause =>
        LoopbackRule.CauseOf(Credentials is not null, TrustedNetwork, FabricProvider);

    internal int QueueBytesMax(Lane lane) => lane == Lane.Control ? ControlQueueBytesMax : BulkQueueBytesMax;

    /// <summary>Checks everything that can be known before a socket is opened.</summary>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
    internal void Validate()
    {
        RequireAllowed(Listen, "the listen address");
        HashSet<uint> seen = [Replica];
        foreach (TransportPeer peer in Peers)
        {
            RequireAllowed(peer.Address, $"the address of peer {peer.Replica}");
            Require(seen.Add(peer.Replica), $"replica {peer.Replica} is named twice; every replica has its own id");
            bool dialable = peer.Replica < Replica || peer.Address is not IPEndPoint { Port: 0 };
            Require(dialable, $"peer {peer.Replica} has port 0; name the port on which it listens");
        }

        if (this is { Peers.Count: > 0, Credentials: null, TrustedNetwork: false } && Ambient.Network is null
            && LocalUserRule.Obstacle is { } cause)
        {
            throw new ArgumentException($"the replicas cannot connect without TLS, because {ExplainUser(cause)}");
        }

        bool fits = Peers.Count < Limits.ReplicasMax;
        Require(fits, $"{Peers.Count} peers are too many; {Limits.ReplicasMax - 1} is the limit");
        Require(ControlQueueBytesMax >= Limits.FrameBytesMax, "ControlQueueBytesMax is below the size of one frame");
        Require(BulkQueueBytesMax >= Limits.FrameBytesMax, "BulkQueueBytesMax is below the size of one frame");
        Require(InboundBytesMax >= 2 * Limits.FrameBytesMax, "InboundBytesMax is below the size of two frames");
        Require(HandshakeTimeout > TimeSpan.Zero, "HandshakeTimeout is not positive");
        Require(BackoffMin >= TimeSpan.FromMilliseconds(1), "BackoffMin is below one millisecond");
        Require(BackoffMax >= BackoffMin, "BackoffMax is below BackoffMin");
        Require(Shard < Shards, $"shard {Shard} is out of range for {Shards} shards; shard IDs start at 0");
        Require(HandshakesMax >= 1, "HandshakesMax is below one");
        Require(ConnectionsPerPeerMax >= 4, "ConnectionsPerPeerMax is below four: two lanes, old and new");
    }

    /// <summary>Applies <see cref="LoopbackRule"/>.</summary>
    internal bool Allows(IPAddress address) => LoopbackCause == LoopbackCause.None || PeerAddress.IsLoopback(address);

    /// <summary>A host name passes here: its addresses are checked each time it is resolved.</summary>
    internal bool Allows(EndPoint address) => address is not IPEndPoint numeric || Allows(numeric.Address);

    /// <summary>Applies <see cref="LocalUserRule"/> unless TLS or a trusted network vouches for the peer.</summary>
    internal HelloRefusal CheckUser(Socket socket, out string detail)
    {
        string? cause = Credentials is null && !TrustedNetwork
            ? LocalUserRule.Check(socket.LocalEndPoint, socket.RemoteEndPoint)
            : null;
        detail = cause is null ? string.Empty : $" ({ExplainUser(cause)})";
        return cause switch
        {
            null => HelloRefusal.None,
            LocalUserRule.Closed => HelloRefusal.Closed,
            _ => HelloRefusal.OtherUser,
        };
    }

    private static string ExplainUser(string cause) => LocalUserRule.Explain(cause, "run all replicas as one user")
        + ", or set TransportSecurity, or TrustedNetwork if you trust every user of this machine";

    private void RequireAllowed(EndPoint address, string what) =>
        Require(Allows(address), $"{what} is {address}, but {LoopbackRule.Explain(LoopbackCause)}");

    private static void Require(bool condition, string message)
    {
        if (!condition)
        {
            throw new ArgumentException(message);
        }
    }
}
