using System;
using System.Collections.Concurrent;
using System.Globalization;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Administration;

/// <summary>How an operator's command ended.</summary>
/// <param name="Outcome">Committed, Refused or Unknown.</param>
/// <param name="Message">What happened, or why not.</param>
/// <param name="Figures">The same for scripts, after a success in a single group.</param>
internal sealed record AdminResult(Outcome Outcome, string Message, JsonObject? Figures = null);

/// <summary>Parses and runs the commands that change a replica, whether they arrive over HTTP or RESP.</summary>
/// <param name="waiting">Stops the wait for a change of machines, or for an erasure.</param>
/// <param name="stopping">Stops every other wait.</param>
internal sealed class AdminCommands(
    Engine engine, IProgress<string>? progress, CancellationToken waiting, CancellationToken stopping)
{
    /// <summary>If set, the commands for groups cover only this one, and return its own result.</summary>
    internal Group? Only { get; init; }

    internal bool IsHotStuff => engine.Groups.Any(static group => group.HotStuffStatus is not null);

    /// <returns>Null if this is no such command.</returns>
    /// <exception cref="FormatException">A word is invalid.</exception>
    /// <exception cref="ArgumentException">The engine rejects an ID, key or address.</exception>
    internal Task<AdminResult>? TryStart(string name, string[] words) => (name, words) switch
    {
        ("ADD", [_, _, ..]) when words.Length % 2 == 0 => ChangeAsync(words, []),
        ("REMOVE", [_, ..]) => ChangeAsync([], words),
        ("REPLACE", [var old, _, _]) => ChangeAsync(words[1..], [old]),
        ("ADD", [var id, var address, var key]) when IsHotStuff => AddAsync(Joiner(id, address, key)),
        ("REPLACE", [var old, var id, var address, var key]) => ApproveAsync([Joiner(id, address, key)], [Id(old)]),
        ("ROTATE-KEY", [var key]) => RotateAsync(KeyOf(key)),
        ("WITHDRAW", []) => ApproveAsync([], []),
        ("ABANDON", []) => IsHotStuff ? ApproveAsync([], []) : AbandonAsync(),
        ("FORCE-RECOVER", ["accept-data-loss"]) => EndAsync(engine.ForceRecoverAsync(true, stopping)),
        ("RESTART-SIGNERS", []) => ForEachAsync(Select([]), RestartSignersAsync),
        ("TRANSFER", [var to, var ms, .. { Length: < 2 } group]) => TransferAsync(Number(to), Number(ms), group),
        ("SNAPSHOT", [] or [_]) => ForEachAsync(Select(words), SnapshotAsync),
        ("ERASE-HISTORY", [_]) => EndAsync(Select(words)[0].EraseHistoryAsync(waiting)),
        ("ERASE-HISTORY", []) => EndAsync(
            (Only ?? throw new FormatException("name the group to erase with --group")).EraseHistoryAsync(waiting)),
        _ => null,
    };

    /// <summary>Continues past a group that refuses, and then fails with the refusals.</summary>
    internal async Task<AdminResult> ForEachAsync(Group[] groups, Func<Group, Task<AdminResult>> run)
    {
        if (Only is not null)
        {
            return await run(Only).ConfigureAwait(false);
        }

        ConcurrentQueue<string> refused = [];
        var options = new ParallelOptions { CancellationToken = stopping, TaskScheduler = Ambient.ParallelScheduler };
        await Parallel.ForEachAsync(groups, options, async (group, _) =>
        {
            (Outcome outcome, string message, JsonObject? _) = await run(group).ConfigureAwait(false);
            if (outcome == Outcome.Committed)
            {
                progress?.Report($"{group.Name}: {message}");
            }
            else
            {
                refused.Enqueue($"{group.Name}: {message}");
            }
        }).ConfigureAwait(false);
        return refused.IsEmpty
            ? new(Outcome.Committed, $"done for {groups.Length} group(s)")
            : new(Outcome.Refused, $"{refused.Count} of {groups.Length}: {string.Join("; ", refused.Take(20))}");
    }

    /// <param name="name">One group's name, or none for all groups.</param>
    internal Group[] Select(string[] name) =>
        engine.Groups.Where(group => name is [] || group.Name == name[0]).ToArray() is [_, ..] groups
            ? groups
            : throw new FormatException("this replica has no such group; 'admin status' lists its groups");

    private static uint Number(string word) => uint.TryParse(word, CultureInfo.InvariantCulture, out uint number)
        ? number
        : throw new FormatException($"'{word}' is not a whole number; expected, for example: add 4 node4:7101");

    private static uint Id(string word) => Number(word) is > 0 and var id
        ? id
        : throw new FormatException("a replica ID starts at 1; 'admin members' lists the replicas");

    private static MemberKey KeyOf(string word) => MemberKey.TryParse(word, out MemberKey? key)
        ? key
        : throw new FormatException("the key is invalid; pass a replica's .pub file to 'coreengine admin'");

    private static Member Joiner(string id, string address, string key) =>
        new() { Replica = Id(id), EndPoint = Peer.Parse(Id(id), address).EndPoint, Key = KeyOf(key) };

    private static async Task<AdminResult> EndAsync(Task<ReplicaChangeResult> change)
    {
        (Outcome outcome, string message) = await change.ConfigureAwait(false);
        return new(outcome, message);
    }

    private Task<AdminResult> ChangeAsync(string[] add, string[] remove) => EndAsync(engine.ChangeReplicasAsync(
        [.. add.Chunk(2).Select(it => Peer.Parse(Id(it[0]), it[1]))],
        [.. remove.Select(Id)],
        progress,
        waiting));

    private Task<AdminResult> ApproveAsync(Member[] set, uint[] remove) =>
        EndAsync(engine.ApproveReplicasAsync(set, remove, stopping));

    private Task<AdminResult> AddAsync(Member joiner) =>
        Only?.Members.Members.Any(it => it.Replica == joiner.Replica && it.Key != joiner.Key) == true
            ? throw new FormatException(
                $"replica {joiner.Replica} is already a member with another key; use 'admin rotate-key'")
            : ApproveAsync([joiner], []);

    private Task<AdminResult> RotateAsync(MemberKey key) =>
        engine.Members.Any(it => it.Replica == key.Replica)
            ? ApproveAsync([new() { Replica = key.Replica, Key = key }], [])
            : Task.FromResult(new AdminResult(Outcome.Refused, $"replica {key.Replica} is not a member"));

    private async Task<AdminResult> AbandonAsync() => await engine.AbandonReplicaChangeAsync().ConfigureAwait(false)
        ? new(Outcome.Committed, "the change was abandoned; its completed steps remain")
        : new(Outcome.Refused, "this replica coordinates no change; ask the one at which the change began");

    private async Task<AdminResult> RestartSignersAsync(Group group)
    {
        MembershipOutcome result = await group.RestartSignersAsync(stopping).ConfigureAwait(false);
        return new(result.Outcome, result.Outcome switch
        {
            Outcome.Committed => "the members sign checkpoints",
            Outcome.Refused => $"{result.Refusal}",
            _ => "this member has voted; run the command on every member",
        });
    }

    private Task<AdminResult> TransferAsync(uint to, uint withinMs, string[] name)
    {
        if (withinMs is 0 or > 600_000)
        {
            throw new FormatException("the timeout must be 1 to 600000 milliseconds");
        }

        // With neither a group nor a target, this relieves the replica and leaves the other leaders alone.
        Group[] groups = [.. Select(name).Where(it => to != 0 || name is [_] || it.Status.Leader == engine.Replica)];
        return ForEachAsync(groups, async group =>
        {
            TransferResult result = await group.TransferLeadershipAsync(
                to == 0 ? null : to, TimeSpan.FromMilliseconds(withinMs), stopping).ConfigureAwait(false);
            return result.IsDone
                ? new(Outcome.Committed, $"{result}", new() { ["leader"] = result.Leader, ["term"] = result.Term })
                : new(Outcome.Refused, $"{result.Refusal}");
        });
    }

    private async Task<AdminResult> SnapshotAsync(Group group)
    {
        SnapshotResult taken = await group.SnapshotAsync(stopping).ConfigureAwait(false);
        return !taken.IsTaken
            ? new(Outcome.Refused, $"{taken.Refusal}")
            : new(Outcome.Committed, $"{taken.Bytes} bytes at index {taken.Index}", new()
            {
                ["index"] = taken.Index,
                ["bytes"] = taken.Bytes,
                ["digest"] = $"{taken.StateDigest:x16}",
                ["trimmed"] = group.Frontiers.Trimmed,
            });
    }
}
