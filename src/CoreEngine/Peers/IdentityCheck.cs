using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Peers;

/// <summary>Drops frames from replicas that mean something else by a group ID, and reports the conflict.</summary>
/// <remarks>
/// On a mismatch both sides exchange their <see cref="GroupIdentity"/> in GroupMismatch frames, so that both can name
/// it. Neither stops, because neither knows who is wrong. Shard's thread only, except <see cref="Explain"/>.
/// </remarks>
internal sealed class IdentityCheck(ShardContext shard)
{
    private const ushort WantsReply = 1;
    private const long NoticePeriodNs = 1_000_000_000;
    private const long LogPeriodNs = 60_000_000_000;
    private const int LogBurst = 4;

    private readonly Dictionary<ulong, GroupContext> _byHash = [];

    /// <summary>At most one per open group and peer.</summary>
    private readonly ConcurrentDictionary<(uint Group, uint Peer), Conflict> _conflicts = new();
    private bool _hadConflict;

    internal void Add(GroupContext group)
    {
        if (!group.Options.IsLocal && !_byHash.TryAdd(group.IdentityHash, group))
        {
            shard.Options.Report(
                LogEvent.DuplicateGroupName,
                $"{group.Identity} is open under the IDs {_byHash[group.IdentityHash].Id} and {group.Id}. "
                + "These are separate groups; give each its own name so that swapped IDs can be detected");
        }
    }

    internal void Remove(GroupContext group)
    {
        _ = _byHash.GetValueOrDefault(group.IdentityHash) == group && _byHash.Remove(group.IdentityHash);
        foreach ((uint Group, uint) key in _conflicts.Keys)
        {
            _ = key.Group == group.Id && _conflicts.TryRemove(key, out _);
        }
    }

    /// <param name="group">The group with the frame's ID; null if none is open.</param>
    /// <returns>False if the frame must not reach the group.</returns>
    internal bool Admits(GroupContext? group, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        var type = (MessageType)header.Type;
        if (group is null)
        {
            ReportOtherId(header);
            return false;
        }

        if (type == MessageType.GroupMismatch)
        {
            ReceiveNotice(group, header, body);
            return false;
        }

        if (!GroupIdentity.IsCarriedBy(type) || header.IdentityHash == 0 || header.IdentityHash == group.IdentityHash)
        {
            if (_hadConflict && _conflicts.TryGetValue((group.Id, header.From), out Conflict? resolved))
            {
                resolved.Message = null;
            }

            return true;
        }

        Conflict conflict = ConflictOf(group, header.From);
        if (shard.Now >= conflict.NextNoticeNs)
        {
            conflict.NextNoticeNs = shard.Now + NoticePeriodNs;
            SendNotice(group, header.From, WantsReply);
        }

        return false;
    }

    /// <summary>Any thread. Puts the group's conflicts in front of the reason why it is stalled.</summary>
    internal ProgressReport Explain(uint group, ProgressReport report)
    {
        if (report.Failing is not (ProgressCondition.Quorum or ProgressCondition.Authority))
        {
            return report;
        }

        IEnumerable<string> conflicts = _conflicts
            .Where(pair => pair.Key.Group == group)
            .OrderBy(static pair => pair.Key.Peer)
            .Select(static pair => pair.Value.Message)
            .OfType<string>();
        return report with { Statement = string.Join("; ", conflicts.Append(report.Statement)) };
    }

    private void ReportOtherId(in FrameHeader header)
    {
        if (GroupIdentity.IsCarriedBy((MessageType)header.Type)
            && _byHash.TryGetValue(header.IdentityHash, out GroupContext? group)
            && group.Configuration.Epoch == 0
            && ConflictOf(group, header.From).Message is null)
        {
            Report(
                group,
                header.From,
                $"the name of {group.Identity} has ID {group.Id} here but ID {header.Group} on replica "
                + $"{header.From}. Use the same GroupOptions.Group on every replica");
        }
    }

    private void ReceiveNotice(GroupContext group, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        GroupIdentity own = group.Identity;
        if (GroupIdentity.Read(body) is not { } other || other.Hash == own.Hash)
        {
            return;
        }

        if (header.Flags == WantsReply)
        {
            SendNotice(group, header.From, 0);
        }

        string message = other.Name == own.Name && other.IsDocument == own.IsDocument
            ? $"{own} has a different contract on replica {header.From}, so they exchange nothing. Use the same "
                + "GroupOptions.Lease on every replica"
            : $"ID {group.Id} is {own} here but {other} on replica {header.From}, so they exchange nothing. "
                + "Give each name the same ID (GroupOptions.Group, DocumentOptions.Number) on every replica";
        Report(group, header.From, message);
    }

    private void Report(GroupContext group, uint peer, string message)
    {
        Conflict conflict = ConflictOf(group, peer);
        bool isNew = conflict.Message != message;
        conflict.Message = message;
        if (isNew && conflict.LogRefilledAtNs - shard.Now <= (LogBurst - 1) * LogPeriodNs)
        {
            conflict.LogRefilledAtNs = long.Max(conflict.LogRefilledAtNs, shard.Now) + LogPeriodNs;
            shard.Options.Report(LogEvent.IdentityMismatch, $"identity mismatch: {message}");
        }
    }

    private Conflict ConflictOf(GroupContext group, uint peer)
    {
        _hadConflict = true;
        return _conflicts.GetOrAdd((group.Id, peer), static _ => new Conflict());
    }

    private void SendNotice(GroupContext group, uint peer, ushort flags)
    {
        var header =
            new FrameHeader((byte)MessageType.GroupMismatch, flags, group.Id, shard.Replica, peer, 0, 0, 0);
        shard.FlushNeeded |= shard.Transport.TrySend(peer, Lane.Control, header, group.Identity.ToBytes(), default);
    }

    private sealed class Conflict
    {
        internal long NextNoticeNs { get; set; }

        /// <summary>When a full burst may be logged again. A faulty peer can vary its identity with every frame.
        /// </summary>
        internal long LogRefilledAtNs { get; set; }

        /// <summary>Null until the peer has sent its identity, and once the conflict is resolved.</summary>
        internal string? Message { get; set; }
    }
}
