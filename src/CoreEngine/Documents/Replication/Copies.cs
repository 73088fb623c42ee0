using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Answers the question on which readiness, stops, backups and changes of machines depend: do enough other
/// disks have what this replica has of a document, and does it have theirs?</summary>
/// <param name="Own">The events that this replica had when the comparison began.</param>
internal sealed record Copies(VersionVector Own, PeerCopy[] Peers)
{
    /// <summary>The peers that have events which this replica lacks, and that can send them.</summary>
    internal IEnumerable<PeerCopy> Ahead => Peers.Where(static it => it is { IsListening: true, Lacked: > 0 });

    /// <summary>Every peer that can answer has done so.</summary>
    internal bool IsComplete => !Peers.Any(static it => it is { IsListening: true, HasAnswered: false });

    /// <summary>This replica has what its peers had, apart from events that it refuses.</summary>
    internal bool IsCurrent => IsComplete && Ahead.All(static it => it.IsRefused);

    /// <summary>Some event is on no other disk, as far as this replica knows.</summary>
    internal bool IsOnlyCopy => Peers is not [] && Holders == 0;

    /// <summary>Waiting would give the rarest event another copy, until a majority of the members has it.</summary>
    internal bool IsSpreading => 2 * (Holders + 1) <= Peers.Length + 1 && Actors.Any(
        actor => HoldersOf(actor) == Holders && Peers.Any(it => it.IsListening && it.Has[actor] < Own[actor]));

    /// <summary>How many peers have the rarest event.</summary>
    private int Holders => Actors.Select(HoldersOf).DefaultIfEmpty(Peers.Length).Min();

    /// <summary>The events of actor 0 are left out, because the control group has stored them.</summary>
    private IEnumerable<int> Actors => Enumerable.Range(0, Own.Length).Where(actor => actor > 0 && Own[actor] > 0);

    private int HoldersOf(int actor) => Peers.Count(it => it.Has[actor] >= Own[actor]);
}

/// <summary>One peer's part of <see cref="Copies"/>.</summary>
/// <param name="Has">The events that it is known to have on disk.</param>
internal sealed record PeerCopy(uint Replica, VersionVector Has)
{
    /// <summary>When it became reachable, in monotonic nanoseconds; null if it is not.</summary>
    internal long? ConnectedNs { get; init; }

    /// <summary>It is reachable, and has not left this document's requests unanswered.</summary>
    internal bool IsListening { get; init; }

    /// <summary>It has reported its events since the comparison began.</summary>
    internal bool HasAnswered { get; init; }

    /// <summary>It has reported nothing since this replica opened the document, and may still be starting or dialling.
    /// </summary>
    internal bool IsExpected { get; init; }

    /// <summary>This replica rejects its events, because of a wrong clock or a second writer.</summary>
    internal bool IsRefused { get; init; }

    /// <inheritdoc cref="ReplicaStatus.ClockSkew"/>
    internal TimeSpan ClockSkew { get; init; }

    /// <summary>How many events of its first answer this replica lacks.</summary>
    internal long Lacked { get; init; }

    /// <summary>How many of <see cref="Copies.Own"/> it is not known to have.</summary>
    internal long Owed { get; init; }
}
