using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>Turns operands into calls on a group and a session, and remembers the receipts.</summary>
internal sealed class GroupCalls(FuzzCluster cluster)
{
    /// <summary>Automatic keep-alives would follow the real clock.</summary>
    private static readonly SessionOptions Options = new() { KeepAlive = false };

    /// <summary>A command starts with its index in this list.</summary>
    private readonly List<Task<Receipt>> _proposals = [];
    private Session? _session;
    private Group? _sessionGroup;

    internal Task StartAsync(ApiStep step, Group group, Operand a, Operand b, Operand c) => step switch
    {
        ApiStep.Propose => Track(group.ProposeAsync(Command(a), (Durability)(b.Code % 4), new byte[c.Code])),
        ApiStep.ProposeWithKey =>
            Track(group.ProposeAsync(Command(default), new IdempotencyKey(0, a.Unsigned, b.Duration, c.Unsigned32))),
        ApiStep.OpenSession => Enter(group, group.OpenSessionAsync(Options with { Timeout = a.Duration })),
        ApiStep.Read => group.QueryAsync<JournalMachine, int, int>(
            static (machine, _) => machine.Entries.Count, 0, ReadLevelOf(a, b, c)).AsTask(),
        ApiStep.Snapshot => group.SnapshotAsync().AsTask(),
        ApiStep.Transfer =>
            group.TransferLeadershipAsync(a.Code == 0 ? null : ReplicaOf(a), b.Duration).AsTask(),
        ApiStep.ChangeMembers => group.ChangeMembersAsync(MembershipChangeOf(a, b, c)),
        _ => StartInSession(step, group, a, b),
    };

    /// <summary>Drops the session handle of a replica that is about to crash.</summary>
    internal void Forget(Group group) => _sessionGroup = _sessionGroup == group ? null : _sessionGroup;

    /// <summary>Compares the receipts with the commands that were applied.</summary>
    internal void Verify(JournalMachine machine)
    {
        foreach ((int id, Task<Receipt> proposal) in _proposals.Index())
        {
            int applied = machine.Entries.Count(entry => entry.Value == (ulong)id);
            Receipt? receipt = proposal.IsCompletedSuccessfully ? proposal.Result : null;
            bool isCorrect = receipt switch
            {
                { Outcome: Outcome.Refused } => applied == 0,
                { Outcome: Outcome.Committed, Durability: Durability.QuorumDurable, IsRepeat: false } => applied == 1,
                _ => applied <= 1,
            };
            if (!isCorrect)
            {
                throw new InvariantException($"command {id} was applied {applied} times, but ended as {receipt}");
            }
        }
    }

    private static uint ReplicaOf(Operand operand) => operand.Code < 128 ? operand.Code % 4u : operand.Unsigned32;

    private static Read ReadLevelOf(Operand kind, Operand b, Operand c)
    {
        Read read = (kind.Code % 8) switch
        {
            0 => Read.Linearizable,
            1 => Read.Local,
            2 => Read.Lease.ForKey(b.Unsigned),
            3 => Read.Stale(b.Duration),
            4 => Read.StaleEntries(b.Signed32),
            5 => Read.AsOf(b.Unsigned),
            _ => Read.AtLeast(new SessionToken(1, 1, c.Unsigned, b.Unsigned)),
        };
        return kind.Bit(3) ? read.Within(c.Duration) : read;
    }

    private static MembershipChange MembershipChangeOf(Operand replica, Operand kind, Operand value)
    {
        var member = new Member { Replica = ReplicaOf(replica) };
        var change = new MembershipChange { StaysJoint = kind.Bit(3), AllowLagging = kind.Bit(4) };
        return (kind.Code % 8) switch
        {
            0 => change with { Set = [member with { Kind = (MemberKind)(value.Code % 5) }] },
            1 => change with { Set = [member with { Weight = value.Unsigned32 }] },
            2 => change with { Set = [member with { Priority = value.Code }] },
            3 => change with { Set = [member with { Domain = value.Unsigned32 }] },
            4 => change with { Remove = [member.Replica] },
            5 => change with { ElectionSize = ReplicaOf(replica), CommitSize = ReplicaOf(value) },
            6 => change with { Set = [member], ExpectedEpoch = value.Unsigned },
            _ => change with { Leave = true },
        };
    }

    private Task StartInSession(ApiStep step, Group group, Operand a, Operand b)
    {
        if (_sessionGroup is null)
        {
            _ = _session is { IsOpen: true }
                ? Enter(group, group.ResumeSessionAsync(_session.Number, 1, Options))
                : Enter(group, group.OpenSessionAsync(Options));
        }

        return _sessionGroup is null ? Task.CompletedTask : step switch
        {
            ApiStep.ResumeSession => Enter(
                group, group.ResumeSessionAsync(b.Code < 192 ? _session!.Number : b.Unsigned, a.Unsigned, Options)),
            ApiStep.ProposeInSession => Track(_session!.ProposeAsync(Command(a), new byte[b.Code])),
            ApiStep.Repeat => Track(_session!.RepeatAsync(a.Unsigned, Command(default), new byte[b.Code])),
            ApiStep.Resolve => _session!.ResolveAsync(a.Unsigned, new byte[b.Code]).AsTask(),
            _ => a.Bit(0) ? _session!.KeepAliveAsync().AsTask() : _session!.DisposeAsync().AsTask(),
        };
    }

    private Task<Session> Enter(Group group, ValueTask<Session> opening)
    {
        Task<Session> task = opening.AsTask();
        if (cluster.RunUntil(() => task.IsCompleted))
        {
            Adopt(group, task);
        }

        return task;
    }

    private void Adopt(Group group, Task<Session> completed) =>
        (_session, _sessionGroup) = (completed.GetAwaiter().GetResult(), group);

    private byte[] Command(Operand length)
    {
        byte[] command = new byte[int.Max(sizeof(long), length.Length)];
        BinaryPrimitives.WriteInt64LittleEndian(command, _proposals.Count);
        return command;
    }

    private Task<Receipt> Track(ValueTask<Receipt> proposal)
    {
        _proposals.Add(proposal.AsTask());
        return _proposals[^1];
    }
}
