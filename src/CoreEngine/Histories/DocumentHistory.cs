using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;

namespace CoreEngine.Histories;

/// <summary>A numbered document, or a partition with its named documents and rooms. It needs no quorum to serve.
/// </summary>
/// <param name="started">Completes when it is open. Null while it is being registered.</param>
/// <param name="opening">Null between the attempts of a declared document.</param>
internal sealed class DocumentHistory(uint id, string name, Task<Document>? started, DocumentOpening? opening)
    : IHistory
{
    internal const string NoSpare = "A peer keeps no spare copy if it lacks memory, disk space or custom types";

    internal DocumentHistory(DocumentOpening opening)
        : this(opening.Identity.Id, opening.Identity.Name, opening.Started, opening)
    {
    }

    public uint? Id => id;

    public string Name => name;

    public string? Declaration { get; init; }

    public bool HoldsData => true;

    public EngineFault? Fault => started switch
    {
        { IsCompletedSuccessfully: true } => started.Result.Fault,
        { Exception.InnerException: { } error } => new(error.Message, error),
        _ => null,
    };

    public IEnumerable<string> Problems => opening?.Replication is { } open ? new Group(open.Log).Problems : [];

    internal bool IsOpen => started is { IsCompletedSuccessfully: true } && Fault is null;

    /// <summary>The application does not need it here, so a failure to open it leaves the replica ready.</summary>
    private bool IsBorrowed => Declaration is null && opening is { IsBorrowed: true };

    private bool AwaitsAllMembers => opening?.Replication is { ControlClient.AwaitsAllMembers: true };

    /// <summary>The application waits by itself for a document that it opens on demand.</summary>
    public async Task<Finding> ProbeAsync(CancellationToken timeout)
    {
        bool isAwaited = Declaration is not null || opening is { IsEstablishedPartition: true };
        if (isAwaited && started is not null)
        {
            await ((Task)started).WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (Fault is { } fault)
        {
            return new(IsBorrowed || (!isAwaited && started is { IsFaulted: true }), fault.Reason);
        }

        if (AwaitsAllMembers)
        {
            return new(IsBorrowed, OpeningStall.NeedsActorId);
        }

        if (opening is { Replication: not null } && (IsOpen || (IsBorrowed && opening.IsKept)))
        {
            return await CompareAsync(opening, isAwaited, timeout).ConfigureAwait(false);
        }

        return IsOpen || !isAwaited ? new(true, null) : new(false, "the document is not open yet", NeedsPeers: true);
    }

    /// <summary>A change with two copies may now be on just one member, so the newcomer needs what each of them has.
    /// </summary>
    /// <remarks>A wait for every member must not hold up the change, because it may end only with a removal.</remarks>
    public async ValueTask<string?> FindLackAsync(IReadOnlyDictionary<uint, int> holders, CancellationToken timeout)
    {
        if (!holders.TryGetValue(id, out int peers) || opening is null || AwaitsAllMembers)
        {
            return null;
        }

        if (Fault is { } fault)
        {
            return $"has stopped ({fault.Reason})";
        }

        Copies? copies = IsOpen
            ? await opening.Replication!.Copies.ContinueAsync(fence: null, timeout).ConfigureAwait(false)
            : null;
        return copies is { IsCurrent: true } && copies.Peers.Count(static it => it is { HasAnswered: true, Lacked: 0 })
            >= peers ? null : $"is receiving the documents, at entry {opening.Progress}. If that lasts, see its log";
    }

    /// <param name="isOnAll">Every member should have it open, so a replica that starts waits to hear from them.
    /// </param>
    private static async Task<Finding> CompareAsync(DocumentOpening opening, bool isOnAll, CancellationToken timeout)
    {
        (DocumentReplication document, DocumentLag lag) = (opening.Replication!, opening.Lag);
        Copies? copies = await document.Copies.CompareAsync(
            it => it is { IsCurrent: true } and not { IsOnlyCopy: true, IsSpreading: true } && FindAwaited(it) is null,
            timeout).ConfigureAwait(false);
        if (document.Log.IsClosing)
        {
            return new(true, null);
        }

        if (copies is null)
        {
            bool wasReady = lag.RecordBusy(isReadyAtFirst: !isOnAll);
            return new(wasReady, wasReady ? null : "this replica is catching up with its peers, or too busy to compare "
                + "its changes with theirs. If that lasts, check its CPU, its disk and its custom types");
        }

        bool isFull = document.Loop.Shard.IsLogFull;
        PeerCopy? awaited = FindAwaited(copies);
        bool isReady = lag.Record(copies, awaited is not null, isFull);
        if (lag.HasWrongClock(copies))
        {
            return new(isReady, "changes do not replicate, because this replica's clock differs from its peers' by "
                + "more than DocumentOptions.ClockDrift. Keep all disks, and correct the clocks");
        }

        string? cause = awaited is null
            ? Describe(copies, isFull, isOnAll)
            : $"this replica has just started, and waits to hear which changes replica {awaited.Replica} has";
        return new(isReady, cause);

        PeerCopy? FindAwaited(Copies seen) => !isOnAll || !lag.IsStarting ? null : seen.Peers.FirstOrDefault(
            static it => it is { IsExpected: true } or { IsListening: true, HasAnswered: false });
    }

    private static string? Describe(Copies copies, bool isFull, bool isOnAll)
    {
        if (copies.Ahead.MaxBy(static it => (!it.IsRefused, it.Lacked)) is not { } peer)
        {
            return !copies.IsOnlyCopy ? null
                : "no other replica has confirmed this one's latest changes. Keep its disk until one has. See that "
                    + "the others run, have the document open, and can write to their disks"
                    + (isOnAll ? "" : $". {NoSpare}");
        }

        string remedy = peer.IsRefused ? "It refuses them, and its log says why"
            : isFull ? "Its disk is full: free space on the volume, or enlarge it"
            : "It is catching up. If that lasts, check its disk and its network";
        return $"this replica lacks {peer.Lacked} changes that replica {peer.Replica} has. {remedy}";
    }
}
