using System;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Group 0: what the documents of a cluster need one order for. Opened with an engine's first document, ended
/// with the engine.</summary>
/// <remarks>
/// A Raft group of all members of the engine, in the first shard. What it is asked may be asked again: the answer is
/// the same, so whatever the log has not decided is proposed until it is, or the group ends. All members may be called
/// from any thread.
/// </remarks>
internal sealed class ControlGroup
{
    /// <summary>Its number: those of hosts begin at 1.</summary>
    internal const uint Number = 0;

    internal const string Name = "coreengine.control";

    private readonly Lock _gate = new();
    private Action[] _watchers = [];
    private Group? _group;
    private (int Actor, Task Snapshot) _saved = (0, Task.CompletedTask);

    private ControlGroup()
    {
    }

    /// <summary>The group itself: its members are changed there.</summary>
    internal Group Group => _group!;

    /// <summary>How it is opened, on every replica.</summary>
    internal static GroupOptions Options { get; } = GroupOptions.Raft() with
    {
        Group = Number,
        Shard = 0,
        Snapshots = new SnapshotOptions { LogBytes = 4 * 1024 * 1024, KeptLogBytes = 4 * 1024 * 1024 },
    };

    /// <param name="open">Opens the group with a machine.</param>
    internal static async Task<ControlGroup> OpenAsync(Func<IStateMachine, ValueTask<Group>> open)
    {
        var control = new ControlGroup();
        Group group = await open(new ControlMachine { Applied = control.OnApplied }).ConfigureAwait(false);
        Volatile.Write(ref control._group, group);

        return control;
    }

    /// <summary>The actor under which an incarnation of this replica writes, in all documents. One that the replica
    /// had before is retired by it. Waits until the replica is a member.</summary>
    /// <returns>Done with the number; Fenced when this incarnation may not write any more; Full; None when the group
    /// has ended.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    internal async ValueTask<ControlReply> AssignAsync(ulong incarnation, CancellationToken cancellationToken)
    {
        uint replica = Group.Runtime.EngineOptions.Replica;
        ulong applied = Group.Frontiers.Applied;
        while (!await LookAsync(static (state, asked) => asked.IsMember(state), cancellationToken)
            .ConfigureAwait(false))
        {
            await Group.WaitAsync(Frontier.Applied, applied + 1, cancellationToken).ConfigureAwait(false);
            applied = Group.Frontiers.Applied;
        }

        return await AskAsync(ControlCommand.Assign(replica, incarnation), cancellationToken).ConfigureAwait(false);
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

    /// <summary>A document has this number and this name; NameTaken when another one has the number.</summary>
    internal ValueTask<ControlReply> RegisterAsync(uint document, string name, CancellationToken cancellationToken) =>
        AskAsync(ControlCommand.Document(document, Encoding.UTF8.GetBytes(name)), cancellationToken);

    /// <summary>This replica tells what it has of a document; to be told when it has changed.</summary>
    internal ValueTask<ControlReply> ReportAsync(in ControlReport report, CancellationToken cancellationToken) =>
        AskAsync(ControlCommand.Report(report), cancellationToken);

    /// <summary>The last event of the newest change that was ordered in a document before the call began. Refused where
    /// no majority can be asked.</summary>
    internal static ValueTask<QueryResult<ulong>> LastOrderAsync(
        Group control, uint document, CancellationToken cancellationToken) =>
        control.QueryAsync<ControlMachine, uint, ulong>(
            static (machine, number) => machine.State.Find(number)?.LastOrder ?? 0,
            document,
            Read.Linearizable,
            cancellationToken);

    /// <summary>Orders a change for all replicas of a document, once.</summary>
    /// <param name="reply">Takes the <see cref="ControlReply"/>.</param>
    internal static ValueTask<Receipt> OrderAsync(
        Group control, uint document, OrderedChange change, Memory<byte> reply, CancellationToken cancellationToken)
    {
        // Whatever is proposed again on the way counts once: another copy would find itself in between.
        var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromMinutes(1));
        return control.ProposeAsync(ControlCommand.Strict(document, change), key, reply, cancellationToken);
    }

    /// <summary>What is new for a document since a place in this group's log; null when nothing is.</summary>
    /// <param name="document">Its number.</param>
    /// <param name="since">Up to where the document has consumed.</param>
    /// <param name="wanted">Up to where it must have: it is told then, though nothing is new.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    internal async ValueTask<byte[]?> NewsAsync(
        uint document, ulong since, ulong wanted, CancellationToken cancellationToken)
    {
        QueryResult<byte[]?> news = await Group
            .QueryAsync<ControlMachine, (uint Document, ulong Since, ulong Wanted), byte[]?>(
                static (machine, asked) =>
                    machine.ReadSince(asked.Document, asked.Since, asked.Wanted, ControlNews.BytesMax),
                (document, since, wanted),
                Read.Local,
                cancellationToken)
            .ConfigureAwait(false);
        return news.Value;
    }

    /// <summary>Calls back when there may be news, on the shard's thread of this group: quickly.</summary>
    internal void Watch(Action watcher)
    {
        lock (_gate)
        {
            Volatile.Write(ref _watchers, [.. _watchers, watcher]);
        }
    }

    private async ValueTask<ControlReply> AskAsync(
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

            // A refusal may come at once: it is not asked for again and again in one breath.
            await Task.Delay(pause, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>The shard's thread: entries were taken in, the group's own too.</summary>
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

    /// <summary>Looks at the state on its own thread.</summary>
    private async ValueTask<bool> LookAsync(
        Func<ControlState, ControlGroup, bool> look, CancellationToken cancellationToken)
    {
        QueryResult<bool> seen = await Group
            .QueryAsync<ControlMachine, (Func<ControlState, ControlGroup, bool> Look, ControlGroup Control), bool>(
                static (machine, asked) => asked.Look(machine.State, asked.Control),
                (look, this),
                Read.Local,
                cancellationToken)
            .ConfigureAwait(false);
        return seen.Value;
    }
}
