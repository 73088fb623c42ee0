using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Maintenance;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Recovery;

namespace CoreEngine.Lifecycle;

/// <summary>A group or document that is stored, but not open.</summary>
internal sealed record UnopenedGroup(uint Id, string Name, bool IsDropped, Configuration Members)
{
    /// <summary>The name that the application knows.</summary>
    internal string Label => GroupCatalog.StoreOf(Name, Id) ?? Name;

    /// <summary>Its other members that have left the cluster, or that run with another data directory.</summary>
    /// <param name="cluster">The cluster's members.</param>
    /// <param name="incarnationOf">The data directory with which a replica runs, or 0 if that is unknown.</param>
    internal uint[] FindLostCopies(uint self, uint[] cluster, Func<uint, ulong> incarnationOf) =>
        Members.Find(self) is null || !cluster.Contains(self) ? [] :
        [
            .. from row in Members.Members.ToArray()
               let running = row.Incarnation == 0 || row.Replica == self ? 0 : incarnationOf(row.Replica)
               where !cluster.Contains(row.Replica) || (running != 0 && !Members.Lists(row.Replica, running))
               select row.Replica,
        ];
}

/// <summary>Lists, closes and deletes the application's groups in one shard. Shard's thread only.</summary>
/// <param name="remove">Takes a stopped group out of the shard.</param>
internal sealed class GroupCatalog(EngineLoop loop, GroupRecovery recovery, Action<GroupRuntime> remove) : IShardService
{
    /// <summary>Application callbacks do not wake the shard when they return.</summary>
    private const long PollNs = 5_000_000;

    private readonly Dictionary<uint, GroupRemoval> _removals = [];
    private readonly HashSet<uint> _knownGroups = [];
    private readonly HashSet<uint> _closedDocuments = [];

    /// <summary>As they were when they closed. An entry counts only while its group is listed as closed.</summary>
    private readonly Dictionary<uint, UnopenedCopy> _closedCopies = [];
    private bool _hasStarted;

    public long NextDeadline => _removals.Count == 0 ? long.MaxValue : loop.Shard.Now + PollNs;

    /// <summary>The groups and documents that are stored here but not open.</summary>
    internal IEnumerable<uint> Unopened => recovery.Closed.Names.Keys
        .Concat(recovery.Groups.Where(id => recovery.Peek(id) is { IsUntouched: false, IsUnused: false }))
        .Except(recovery.Deleted);

    /// <summary>False shows without an allocation that <see cref="Unopened"/> is empty.</summary>
    internal bool HasUnopened => recovery.Closed.Names.Count > 0 || recovery.HasGroups;

    /// <summary>Groups and documents that the application no longer uses.</summary>
    internal HashSet<uint> Dropped { get; } = [];

    internal UnopenedGroup[] ListUnopened() =>
    [
        .. from id in Unopened
           let name = NameOf(id) ?? $"{id}"
           select new UnopenedGroup(id, name, Dropped.Contains(id), MembersOf(id)),
    ];

    internal UnopenedCopy[] ListCopies(int shard) =>
        [.. Unopened.Select(id => CopyOf(id, shard)).OfType<UnopenedCopy>()];

    /// <returns>Null if the group is open, deleted or unknown.</returns>
    internal UnopenedCopy? CopyOf(uint id, int shard)
    {
        if (recovery.Closed.Names.ContainsKey(id))
        {
            return _closedCopies[id] with { Shard = shard, Voters = VotersOf(id) };
        }

        if (recovery.Peek(id) is not { } group)
        {
            return null;
        }

        GroupDescriptor? descriptor = group.Descriptor ?? group.Restored;
        ulong contract = descriptor?.Contract ?? group.Snapshot?.Manifest.Commit.Contract ?? 0;
        UnopenedCopy copy = CopyOf(id, NameOf(id), contract, group.Suffix, group.Suffix.LastIndex);
        return copy with
        {
            Shard = shard,
            Voters = VotersOf(id),
            IsIntact = copy.IsIntact && group is { IsCorrupt: false, Error: null, LostBase: 0 },
            IsSigned = descriptor?.Protocol == ProtocolKind.HotStuff,
            MayBeDocument = MayBeDocument(id) || RestorePoint.Of(group.Snapshot) is { IsDocument: true },
        };
    }

    internal bool IsDeleted(uint id) => recovery.Deleted.Contains(id);

    public bool Turn()
    {
        if (!_hasStarted)
        {
            // A crash may have come between a tombstone and the deletion of the snapshots.
            _hasStarted = true;
            foreach (uint id in recovery.Deleted)
            {
                _ = loop.Shard.Snapshots.TryDeleteAll(id);
            }
        }

        bool any = false;
        foreach ((uint id, GroupRemoval removal) in _removals)
        {
            if (TryClose(id, removal) && (!removal.Deletes || removal.TryDelete()))
            {
                any = _removals.Remove(id);
                _ = removal.Deletes && _closedCopies.Remove(id);
                loop.Service<LogReclaimer>().Replan();
                removal.Done.SetResult();
            }
        }

        return any;
    }

    internal static ArgumentException NotFound(uint id) => new(
        $"This engine has no group with ID {id}; ListGroupsAsync lists the groups. Documents are closed with "
        + "Document.CloseAsync.",
        nameof(id));

    /// <summary>Recognizes the names that a sharded store gives its groups: STORE@map and STORE@REPLICAS#ID.</summary>
    internal static string? StoreOf(string name, uint id) => name.Split('@') is [var store, var rest]
        && (rest == "map" || rest.EndsWith($"#{id}", StringComparison.Ordinal)) ? store : null;

    internal StoredGroup[] List() =>
    [
        .. loop.Shard.Groups.Select(static group => group.Id)
            .Concat(recovery.Closed.Names.Keys).Concat(recovery.Groups).Select(Describe).OfType<StoredGroup>(),
    ];

    /// <summary>Lists the unopened groups and documents, and adds those that match to <see cref="Dropped"/>.</summary>
    internal StoredGroup[] MarkDropped(Predicate<StoredGroup> isDropped)
    {
        StoredGroup[] unopened = [.. Unopened.Select(id => new StoredGroup(id, NameOf(id) ?? $"{id}", false))];
        Dropped.UnionWith(Array.FindAll(unopened, isDropped).Select(static group => group.Id));
        return unopened;
    }

    internal string? NameOf(uint id) =>
        loop.Find(id)?.Name ?? recovery.Closed.Names.GetValueOrDefault(id) ?? recovery.Peek(id)?.Descriptor?.Name
        ?? recovery.Peek(id)?.Restored?.Name ?? RestorePoint.Of(recovery.Peek(id)?.Snapshot)?.Name;

    /// <summary>Starts to close or delete a group, or joins the removal that is in flight.</summary>
    internal Task RemoveAsync(uint id, bool deletes)
    {
        if (Describe(id) is null && !recovery.Deleted.Contains(id) && !(Dropped.Contains(id) && loop.Find(id) is null))
        {
            return Task.FromException(NotFound(id));
        }

        if (!_removals.TryGetValue(id, out GroupRemoval? removal))
        {
            _removals.Add(id, removal = new GroupRemoval(loop, recovery, id));
        }

        removal.Deletes |= deletes;
        return removal.Done.Task;
    }

    /// <summary>Starts to close the log of an open document.</summary>
    internal Task CloseDocumentAsync(uint id)
    {
        _ = _closedDocuments.Add(id);
        return (_removals[id] = new GroupRemoval(loop, recovery, id)).Done.Task;
    }

    private UnopenedCopy CopyOf(uint id, string? name, ulong contract, LogSuffix log, ulong last)
    {
        SnapshotManifest snapshot = loop.Shard.Snapshots.Newest(id)?.Manifest ?? default;
        bool isIntact = name is not null && log.BaseIndex <= snapshot.Index && log.Holes.Count == 0;
        (last, ulong term) = last > snapshot.Index ? (last, log.TermAt(last)) : (snapshot.Index, snapshot.Term);
        return new(id, name ?? $"{id}", 0, contract, snapshot.Index, last, term, [], isIntact, false, false);
    }

    private uint[] VotersOf(uint id) =>
        [.. MembersOf(id).Members.ToArray().Where(static row => row.IsVoter).Select(static row => row.Replica)];

    private Configuration MembersOf(uint id)
    {
        if (recovery.Closed.Members.TryGetValue(id, out Configuration? members))
        {
            return members;
        }

        RecoveredGroup stored = recovery.Peek(id)!;
        Configuration latest = stored.Suffix.Configurations.Latest;
        return latest.Epoch != 0 ? latest : stored.First ?? latest;
    }

    private bool TryClose(uint id, GroupRemoval removal)
    {
        if (loop.Find(id) is not { } group)
        {
            return true;
        }

        if (!removal.TryStop(group))
        {
            return false;
        }

        // A group that has faulted may not have written its last entries.
        ulong last = ulong.Clamp(loop.Shard.Log.Index.LastOf(id), group.Suffix.BaseIndex, group.Suffix.LastIndex);
        _closedCopies[id] = CopyOf(id, group.Name, group.Contract.Fingerprint(), group.Suffix, last) with
        {
            IsSigned = group.Options.Keys is not null,
            MayBeDocument = group.Options.IsLocal,
        };
        recovery.Closed.Names.Add(id, group.Name);
        recovery.Closed.Members.Add(id, group.Configuration);
        _ = _knownGroups.Add(id);
        remove(group);
        return true;
    }

    /// <returns>Null for unknown IDs, documents and their control group.</returns>
    private StoredGroup? Describe(uint id)
    {
        GroupRuntime? open = loop.Find(id);
        bool isRestoredDocument = RestorePoint.Of(recovery.Peek(id)?.Snapshot) is { IsDocument: true };
        string? name = isRestoredDocument ? null : NameOf(id);
        return name is null || id == 0 || _closedDocuments.Contains(id) || (open?.Options.IsLocal ?? MayBeDocument(id))
            ? null
            : new StoredGroup(id, name, open is not null);
    }

    /// <summary>On disk, a document looks like a group with one initial member next to the control group.</summary>
    private bool MayBeDocument(uint id) =>
        !_knownGroups.Contains(id) && recovery.Peek(id)?.Descriptor is { Members.Length: 1 } found
        && StoreOf(found.Name, id) is null && (loop.Find(0) is not null || recovery.Peek(0) is not null);
}
