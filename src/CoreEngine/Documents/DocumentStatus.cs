using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;

namespace CoreEngine;

/// <summary>What a document looks like at this replica, as of its last change.</summary>
public sealed record DocumentStatus
{
    /// <summary>Objects with anything in them.</summary>
    public int Objects { get; init; }

    /// <summary>Entries: elements, values, shares of counters.</summary>
    public int Entries { get; init; }

    /// <summary>Bytes of names, elements and values.</summary>
    public long Bytes { get; init; }

    /// <summary>Bytes of events kept for replicas that may lack them.</summary>
    public long EventBytes { get; init; }

    /// <summary>The number under which this replica writes; 0: it has none yet.</summary>
    public int Actor { get; init; }

    /// <summary>What the state reflects, such as <c>{1:17, 2:4}</c>: of each actor all events up to one.</summary>
    public string Reflects { get; init; } = "{}";

    /// <summary>What every member has on its medium.</summary>
    public string Stable { get; init; } = "{}";

    /// <summary>Equal on replicas that reflect the same.</summary>
    public string Digest { get; init; } = "";

    /// <summary>Messages sent to other replicas.</summary>
    public long MessagesSent { get; init; }

    /// <summary>Their bytes.</summary>
    public long BytesSent { get; init; }

    /// <summary>Times that this replica compared its state with another one's, since the events that it lacked were
    /// kept no longer.</summary>
    public long StatesFetched { get; init; }

    /// <summary>Questions that this replica asked for that: each is a round trip.</summary>
    public long StateQuestions { get; init; }

    /// <summary>Changes that were made again here under another number: the one they were written under had been
    /// retired before any other replica had them.</summary>
    public long ChangesReturned { get; init; }

    /// <summary>Changes that were refused when they were to be made again, such as a withdrawal that the rights left at
    /// this replica do not cover any more.</summary>
    public long ChangesLost { get; init; }

    /// <summary>What a host's own type has thrown last at this replica, which ended as a refusal; null when none has.
    /// </summary>
    public string? TypeFault { get; init; }

    /// <summary>The other replicas that have the document.</summary>
    public IReadOnlyList<DocumentPeer> Peers { get; init; } = [];

    /// <summary>The replica that is known to lack most of what this one has: what it lacks is kept for it everywhere,
    /// and counts as stable nowhere. 0: none lacks anything.</summary>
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
            ChangesReturned = state.Returned,
            ChangesLost = state.Lost,
            TypeFault = state.Types.Thrown?.ToString(),
            Peers = peers,
            HeldBackBy = last is { Lag: > 0 } ? last.Replica : 0,
        };
    }
}

/// <summary>What a replica knows of another one that has the document.</summary>
public sealed record DocumentPeer
{
    /// <summary>Its number.</summary>
    public uint Replica { get; init; }

    /// <summary>Messages reach it, as far as is known.</summary>
    public bool IsLinked { get; init; }

    /// <summary>Events that are here and that it has not said to have on its medium. What others wrote it tells once
    /// nothing is left to be sent.</summary>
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
