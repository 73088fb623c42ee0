using System;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Group 0, which decides everything for which documents need consensus.</summary>
/// <remarks>
/// A Raft group of all engine members, in shard 0. It opens with the first document and ends with the engine. Requests
/// other than ordered changes are idempotent, so they are retried until committed or the group ends. Thread-safe.
/// </remarks>
internal sealed class ControlGroup
{
    /// <summary>The control group's ID. Application group IDs start at 1.</summary>
    internal const uint Id = 0;

    internal const string Name = "coreengine.control";

    private readonly Lock _gate = new();
    private Action[] _watchers = [];
    private Group? _group;
    private (int Actor, Task Snapshot) _saved = (0, Task.CompletedTask);

    private ControlGroup()
    {
    }

    /// <summary>The underlying group, through which membership is changed.</summary>
    internal Group Group => _group!;

    internal static GroupOptions Options { get; } = GroupOptions.Raft() with
    {
        Group = Id,
        Shard = 0,
        Snapshots = new SnapshotOptions { LogBytes = 4 * 1024 * 1024, KeptLogBytes = 4 * 1024 * 1024 },
    };

    internal static async Task<ControlGroup> OpenAsync(Func<IStateMachine, ValueTask<Group>> open)
    {
        var control = new ControlGroup();
        Group group = await open(new ControlMachine { Applied = control.OnApplied }).ConfigureAwait(false);
        Volatile.Write(ref control._group, group);

        return control;
    }

    /// <summary>
    /// Waits until this replica is a member, then requests the actor ID that this incarnation uses in all documents.
    /// This retires the replica's previous actor ID.
    /// </summary>
    /// <returns>
    /// Done with the ID; Fenced if this incarnation may no longer write; Full; None if the group has ended.
    /// </returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    internal async ValueTask<ControlReply> AssignAsync(ulong incarnation, CancellationToken cancellationToken)
    {
        uint replica = Group.Runtime.EngineOptions.Replica;
        ulong applied = Group.Frontiers.Applied;
        while (!await CheckAsync(static (state, args) => args.IsMember(state), cancellationToken)
            .ConfigureAwait(false))
        {
            await Group.WaitAsync(Frontier.Applied, applied + 1, cancellationToken).ConfigureAwait(false);
            applied = Group.Frontiers.Applied;
        }

        return await RequestAsync(ControlCommand.Assign(replica, incarnation), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Waits until a snapshot holds this replica's actor ID, so that it can open further documents alone after
    /// a restart. If the snapshot fails, <see cref="ControlFeed"/> retries it.</summary>
    internal Task SaveActorAsync()
    {
        var machine = (ControlMachine)Group.Runtime.Machine;
        lock (machine.Gate)
        {
            int actor = machine.State.Actors.LiveOf(Group.Runtime.EngineOptions.Replica);
            if (actor != _saved.Actor && machine.State.Index != machine.RestoredIndex)
            {
                _saved = (actor, Group.SnapshotAsync().AsTask());
            }

            return _saved.Snapshot;
        }
    }

    /// <summary>Registers a document's ID and name. Replies NameTaken if another document has the ID.</summary>
    internal ValueTask<ControlReply> RegisterAsync(uint document, string name, CancellationToken cancellationToken) =>
        RequestAsync(ControlCommand.Document(document, Encoding.UTF8.GetBytes(name)), cancellationToken);

    /// <summary>Reports this replica's progress on a document. Call it when that has changed.</summary>
    internal ValueTask<ControlReply> ReportAsync(in ControlReport report, CancellationToken cancellationToken) =>
        RequestAsync(ControlCommand.Report(report), cancellationToken);

    /// <summary>Reads, linearizably, the last event of a document's latest ordered change.</summary>
    internal static ValueTask<QueryResult<ulong>> LastOrderAsync(
        Group control, uint document, CancellationToken cancellationToken) =>
        control.QueryAsync<ControlMachine, uint, ulong>(
            static (machine, id) => machine.State.Find(id)?.LastOrder ?? 0,
            document,
            Read.Linearizable,
            cancellationToken);

    /// <summary>Proposes an ordered change, which takes effect at most once.</summary>
    /// <param name="reply">Receives the <see cref="ControlReply"/>.</param>
    internal static ValueTask<Receipt> OrderAsync(
        Group control, uint document, OrderedChange change, Memory<byte> reply, CancellationToken cancellationToken)
    {
        // Deduplicate internal retries: a second copy would conflict with the first and be reported as stale.
        var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromMinutes(1));
        return control.ProposeAsync(ControlCommand.Strict(document, change), key, reply, cancellationToken);
    }

    /// <summary>Returns a document's control updates after a log index, or null if there are none.</summary>
    /// <param name="since">The control log index up to which the document has consumed updates.</param>
    /// <param name="wanted">An index that the document must reach, even by an empty update.</param>
    internal async ValueTask<byte[]?> UpdatesAsync(
        uint document, ulong since, ulong wanted, CancellationToken cancellationToken)
    {
        QueryResult<byte[]?> updates = await Group
            .QueryAsync<ControlMachine, (uint Document, ulong Since, ulong Wanted), byte[]?>(
                static (machine, args) =>
                    machine.ReadSince(args.Document, args.Since, args.Wanted, ControlUpdates.BytesMax),
                (document, since, wanted),
                Read.Local,
                cancellationToken)
            .ConfigureAwait(false);
        return updates.Value;
    }

    /// <summary>Registers a quick callback, run on the shard's thread, for possible control updates.</summary>
    internal void Watch(Action watcher)
    {
        lock (_gate)
        {
            Volatile.Write(ref _watchers, [.. _watchers, watcher]);
        }
    }

    private async ValueTask<ControlReply> RequestAsync(
        ReadOnlyMemory<byte> command, CancellationToken cancellationToken)
    {
        byte[] reply = new byte[ControlReply.Bytes];
        TimeSpan pause = Group.Runtime.EngineOptions.Heartbeat;
        while (true)
        {
            Receipt receipt = await Group.ProposeAsync(command.Span, reply, cancellationToken).ConfigureAwait(false);
            if (receipt.Outcome == Outcome.Committed)
            {
                return ControlReply.Read(reply);
            }

            if (receipt.Refusal.Code is RefusalCode.GroupFaulted or RefusalCode.Closing
                || Group.Runtime.IsClosing || Group.Fault is not null)
            {
                return default;
            }

            // A refusal can be immediate, so pause to avoid a busy loop.
            await Task.Delay(pause, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Notifies the watchers after a batch is applied. Shard's thread.</summary>
    private void OnApplied(ulong last)
    {
        foreach (Action watcher in Volatile.Read(ref _watchers))
        {
            watcher();
        }
    }

    private bool IsMember(ControlState state)
    {
        bool isMember = false;
        foreach (ControlMember member in state.Members)
        {
            isMember |= member.Replica == Group.Runtime.EngineOptions.Replica;
        }

        return isMember;
    }

    /// <summary>Evaluates a predicate on the local state, on the thread that owns it.</summary>
    private async ValueTask<bool> CheckAsync(
        Func<ControlState, ControlGroup, bool> check, CancellationToken cancellationToken)
    {
        QueryResult<bool> seen = await Group
            .QueryAsync<ControlMachine, (Func<ControlState, ControlGroup, bool> Look, ControlGroup Control), bool>(
                static (machine, args) => args.Look(machine.State, args.Control),
                (check, this),
                Read.Local,
                cancellationToken)
            .ConfigureAwait(false);
        return seen.Value;
    }
}
