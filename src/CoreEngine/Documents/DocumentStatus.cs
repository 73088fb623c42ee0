using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;

namespace CoreEngine;

/// <summary>The status of a document at one replica.</summary>
public sealed record DocumentStatus
{
    /// <summary>The number of objects that hold data or tombstones.</summary>
    public int Objects { get; init; }

    /// <summary>The number of stored elements, values, counter shares and tombstones.</summary>
    public int Entries { get; init; }

    /// <summary>Bytes of names, elements and values.</summary>
    public long Bytes { get; init; }

    /// <summary>Bytes of events kept for replicas that may lack them.</summary>
    public long EventBytes { get; init; }

    /// <summary>The actor ID with which this replica writes; 0 if it has none.</summary>
    public int Actor { get; init; }

    /// <summary>The version vector of the state, such as <c>{1:17, 2:4}</c>: the last event of each actor.</summary>
    public string Reflects { get; init; } = "{}";

    /// <summary>The version vector of the events that every member has on disk.</summary>
    public string Stable { get; init; } = "{}";

    /// <summary>A hash of the state, equal on replicas with equal <see cref="Reflects"/>.</summary>
    public string Digest { get; init; } = "";

    /// <summary>Messages sent to other replicas.</summary>
    internal long MessagesSent { get; init; }

    /// <summary>The bytes in those messages.</summary>
    internal long BytesSent { get; init; }

    /// <summary>How often this replica downloaded state because the events it lacked were no longer kept.</summary>
    internal long StatesFetched { get; init; }

    /// <summary>The number of round trips for those downloads.</summary>
    internal long StateQuestions { get; init; }

    /// <summary>The number of changes reapplied because their actor ID was retired before they had
    /// replicated.</summary>
    public long ChangesReturned { get; init; }

    /// <summary>The number of changes refused on being reapplied, such as withdrawals that this replica's rights no
    /// longer cover.</summary>
    public long ChangesLost { get; init; }

    /// <summary>The last exception that an operation of a custom type threw at this replica; null if none
    /// has.</summary>
    public string? TypeFault { get; init; }

    /// <summary>The other replicas that have the document.</summary>
    public IReadOnlyList<DocumentPeer> Peers { get; init; } = [];

    /// <summary>The replica that lacks the most events, which keeps them from becoming stable; 0 if none
    /// lags.</summary>
    public uint HeldBackBy { get; init; }

    internal static DocumentStatus Of(DocumentState state, AntiEntropy sync)
    {
        DocumentPeer[] peers = [.. sync.Peers.Select(peer => DocumentPeer.Of(peer, state.Vector))];
        DocumentPeer? last = peers.MaxBy(static peer => peer.Lag);
        return new DocumentStatus
        {
            Objects = state.Store.Objects.Count,
            Entries = state.Store.Count,
            Bytes = state.Store.BytesInUse,
            EventBytes = state.Events.Bytes,
            Actor = state.Actor,
            Reflects = state.Vector.ToString(),
            Stable = state.Stable.ToString(),
            Digest = state.Store.Digest.ToString("x32", CultureInfo.InvariantCulture),
            MessagesSent = sync.Counters.Messages,
            BytesSent = sync.Counters.Bytes,
            StatesFetched = sync.Counters.StatesFetched,
            StateQuestions = sync.Counters.MessagesOf(SyncMessage.Open) + sync.Counters.MessagesOf(SyncMessage.More),
            ChangesReturned = state.Reapplied,
            ChangesLost = state.Lost,
            TypeFault = state.Types.Thrown?.ToString(),
            Peers = peers,
            HeldBackBy = last is { Lag: > 0 } ? last.Replica : 0,
        };
    }
}

/// <summary>What this replica knows about another replica of the document.</summary>
public sealed record DocumentPeer
{
    /// <summary>The replica's ID.</summary>
    public uint Replica { get; init; }

    /// <summary>Whether the replica is connected.</summary>
    public bool IsLinked { get; init; }

    /// <summary>The number of local events that it has not confirmed as durable. Events written by third replicas are
    /// confirmed with a delay.</summary>
    public long Lag { get; init; }

    internal static DocumentPeer Of(SyncPeer peer, VersionVector vector)
    {
        ulong lag = 0;
        for (int actor = 0; actor < vector.Length; actor++)
        {
            lag += vector[actor] - ulong.Min(vector[actor], peer.Known[actor]);
        }

        return new DocumentPeer { Replica = peer.Id, IsLinked = peer.IsUp, Lag = long.CreateSaturating(lag) };
    }
}
