using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Records;

/// <summary>The cluster's current members: those of the open Raft groups that span it. Thread-safe.</summary>
/// <param name="stored">The voters of the groups that the directory held at startup.</param>
/// <param name="incarnation">This directory's.</param>
internal sealed class Roster(EngineOptions options, uint[] stored, ulong incarnation, RecordKeeper record)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ConfigurationMember, int> _uses = [];
    private readonly ConcurrentDictionary<uint, uint[]> _unrestored = [];
    private readonly ConcurrentDictionary<uint, bool> _newcomers = [];
    private readonly HashSet<uint> _groups = [];
    private volatile ConfigurationMember[] _rows = [];
    private volatile uint[] _voters = [];

    /// <summary>The epochs of the groups' forced recoveries.</summary>
    private volatile ulong[] _forcedEpochs = [];

    internal RecordKeeper Record => record;

    /// <summary>In order of ID. A replica has several rows while the groups differ. A change replaces the array.
    /// </summary>
    internal ConfigurationMember[] Rows => _rows;

    internal uint[] Voters => _voters;

    /// <summary>Identifies the members' directories. It is 0 unless this directory is one of them.</summary>
    internal ulong Digest { get; private set; }

    /// <summary>The groups that have been stored here since startup, on any members. The list only grows.</summary>
    internal uint[] Stored
    {
        get
        {
            lock (_gate)
            {
                return [.. _groups];
            }
        }
    }

    internal int StoredCount => _groups.Count;

    /// <summary>This replica and its peers, in ascending order.</summary>
    internal uint[] Configured { get; } =
        [.. options.Peers.Select(static peer => peer.Replica).Append(options.Replica).Order()];

    /// <summary>Whether this replica has yet to join. <see cref="EngineOptions.Join"/> is a leftover if it was a voter
    /// at startup.</summary>
    internal bool IsJoining => options.Join && !WasAdded && !stored.Contains(options.Replica);

    /// <summary>A change of replicas has added this one to all groups, so any other group is new.</summary>
    internal bool WasAdded => record.Current.Entry == EntryPhase.Added;

    /// <summary>The highest feature level of a group, which every member therefore supports.</summary>
    internal int Level { get; private set; }

    /// <summary>Stops the engine for good: the given replica leads a group that this one bootstrapped alone.</summary>
    internal required Action<uint> Fence { get; init; }

    /// <summary>The directory held a backup's state at startup.</summary>
    internal bool WasRestored { get; init; }

    /// <summary>A group that has been open since startup has had a forced recovery, at any time.</summary>
    internal bool WasForced => _forcedEpochs is not [];

    /// <summary>The peer that last said that it holds a backup on which no group has formed.</summary>
    internal BackupHolder LackedBackup { get; set; } = new(0, 0);

    /// <summary>The replicas of which a data directory has left group 0, the documents' control group, since startup.
    /// The reader removes those that it has dealt with.</summary>
    internal ConcurrentDictionary<uint, bool> Departed { get; } = new();

    internal bool HasGroups => stored.Length + _rows.Length > 0;

    /// <summary>The initial members of a new group. Until an older group is open, they are all replicas that might be
    /// members, so that too few cannot bootstrap it.</summary>
    internal uint[] InitialMembers => _voters is [_, ..] voters ? voters : [.. Configured.Union(stored).Order()];

    internal static bool Spans(GroupOptions group) =>
        group is { InitialMembers: null, Join: false, IsLocal: false, Protocol.HasKeyedMembers: false };

    /// <summary>The founders of a grown cluster may all be empty, and hear of it only after opening their groups. A
    /// replica that lacks its peers' backup must not become a member through a new group either.</summary>
    internal bool MayBeFounder(long nowNs) => _rows is not []
        || ((options.Layout is null || !record.Current.HasHeardCluster) && nowNs >= LackedBackup.UntilNs);

    internal bool Contains(uint replica) => _rows.Any(row => row.Replica == replica);

    /// <summary>Whether a row means a directory. Forced recovery lists its survivor under a derived incarnation.
    /// </summary>
    internal bool Names(ConfigurationMember row, uint replica, ulong directory)
    {
        bool isSame = row.Incarnation == directory;
        foreach (ulong epoch in _forcedEpochs)
        {
            isSame |= row.Incarnation == Configuration.SurvivorIncarnation(directory, epoch);
        }

        return isSame && row.Replica == replica;
    }

    /// <summary>Whether the cluster has formed, and none of its groups lists a directory. Allocates nothing.</summary>
    internal bool Excludes(uint replica, ulong directory)
    {
        ConfigurationMember[] rows = _rows;
        foreach (ConfigurationMember row in rows)
        {
            if (Names(row, replica, directory))
            {
                return false;
            }
        }

        return rows.Length > 0;
    }

    /// <summary>A change of machines is adding a replica.</summary>
    internal void RecordNewcomer(uint replica) => _newcomers[replica] = true;

    /// <summary>A voter lacks a restored group that has yet to form. Only a newcomer may, because nothing would add a
    /// founder that was not restored.</summary>
    internal void RecordUnrestored(uint group, uint replica)
    {
        if (_voters.Contains(replica) && _newcomers.ContainsKey(replica))
        {
            _unrestored[group] = [.. _unrestored.GetValueOrDefault(group, []).Union([replica])];
        }
    }

    /// <summary>The voters that can bootstrap a group. The change that adds the others then adds them to it.</summary>
    internal uint[] WithoutUnrestored(uint group, uint[] voters) =>
        _unrestored.TryGetValue(group, out uint[]? empty) ? [.. voters.Except(empty)] : voters;

    internal EndPoint? AddressOf(uint replica) =>
        _rows.FirstOrDefault(row => row.Replica == replica) is { } row ? Member.Of(row).EndPoint : null;

    internal void RecordStored(uint group)
    {
        lock (_gate)
        {
            _ = _groups.Add(group);
        }
    }

    /// <summary>A group has opened, changed its members or closed. The last group's members outlast it.</summary>
    internal void Update(GroupOptions group, Configuration before, Configuration after)
    {
        if (after.Epoch != 0 && !group.IsLocal)
        {
            RecordStored(group.Group);
        }

        if (!Spans(group))
        {
            return;
        }

        // A shard must not wait for the record's lock without need, because it is held while the file is written.
        if (record.Current.Entry is EntryPhase.Forming or EntryPhase.Restored
            && after.Find(options.Replica) is { IsVoter: true } && after.Lists(options.Replica, incarnation))
        {
            record.Note(new RecordEvent.Listed(IsFounder: after.Epoch == Configuration.FirstEpoch));
        }

        Replace(group, before, after);
    }

    private void Replace(GroupOptions group, Configuration before, Configuration after)
    {
        lock (_gate)
        {
            Level = after.Epoch == 0 ? Level : int.Max(Level, after.Level);
            _forcedEpochs = after.ForcedEpoch == 0 ? _forcedEpochs : [.. _forcedEpochs.Union([after.ForcedEpoch])];
            bool hasChanged = false;
            foreach (ConfigurationMember row in after.Members)
            {
                hasChanged |= CollectionsMarshal.GetValueRefOrAddDefault(_uses, row, out _)++ == 0;
            }

            foreach (ConfigurationMember row in before.Members)
            {
                hasChanged |= --_uses[row] == 0 && _uses.Remove(row);
                if (group.Group == 0 && after.Epoch != 0 && after.Find(row.Replica)?.Incarnation != row.Incarnation)
                {
                    Departed[row.Replica] = true;
                }
            }

            if (hasChanged && _uses.Count > 0)
            {
                _rows = [.. _uses.Keys.OrderBy(static row => row.Replica).ThenBy(static it => it.Address is [])];
                _voters = [.. _rows.Where(IsVoter).Select(static row => row.Replica).Distinct()];
                Digest = ComputeDigest();
            }
        }
    }

    private ulong ComputeDigest() => !_rows.Any(row => Names(row, options.Replica, incarnation)) ? 0 : _rows
        .Select(static row => (row.Replica, row.Incarnation)).Distinct().Order()
        .Aggregate(0UL, static (hash, it) => unchecked(((hash + it.Replica) * 0x9E3779B97F4A7C15UL) ^ it.Incarnation));

    /// <summary>A replica that is only outside the in-sync set still counts, or new groups would omit it.</summary>
    private bool IsVoter(ConfigurationMember row) =>
        row.IsVoter || (row.IsPromoted && options.InSyncTimeout is not null);
}

/// <param name="UntilNs">The monotonic time until which its word counts.</param>
internal sealed record BackupHolder(uint Replica, long UntilNs);
