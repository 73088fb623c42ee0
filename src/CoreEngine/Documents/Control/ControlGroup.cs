using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Group 0, which decides everything for which documents need consensus.</summary>
/// <remarks>
/// A Raft group of all engine members, in shard 0. It opens with the first document and ends with the engine.
/// Thread-safe.
/// </remarks>
internal sealed class ControlGroup(Group group)
{
    /// <summary>The control group's ID. Application group IDs start at 1.</summary>
    internal const uint Id = 0;

    internal const string Name = "coreengine.control";

    private (int Actor, Task Snapshot) _saved = (0, Task.CompletedTask);

    /// <summary>The underlying group, through which membership is changed.</summary>
    internal Group Group => group;

    /// <inheritdoc cref="Retirement.AwaitVerdictAsync"/>
    internal Task Verdict { get; init; } = Task.CompletedTask;

    internal static GroupOptions Options { get; } = GroupOptions.Raft() with
    {
        Group = Id,
        Shard = 0,
        Snapshots = new SnapshotOptions { LogBytes = 4 * 1024 * 1024, KeptLogBytes = 4 * 1024 * 1024 },
    };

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
                _saved = (actor, (Task)Group.SnapshotAsync().AsTask());
            }

            return _saved.Snapshot;
        }
    }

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
        var key = IdempotencyKey.Of(Ambient.NewGuid(), TimeSpan.FromMinutes(1));
        return control.ProposeAsync(ControlCommand.Strict(document, change), key, reply, cancellationToken);
    }
}
