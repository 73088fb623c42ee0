using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Documents;

/// <summary>Proposes each new membership as a command, because state machines do not see configurations.</summary>
internal sealed class ControlMembers(ShardContext shard, GroupRuntime control)
{
    private readonly ControlRequest _request = new(shard, control);

    /// <summary>The next time that a turn is needed, in monotonic nanoseconds.</summary>
    internal long DeadlineNs => _request.DeadlineNs;

    internal void Turn()
    {
        _ = _request.TryTake(out _, out _);
        if (_request.IsOpen || control.Fault is not null || control.Core.Status.Role != Role.Leader)
        {
            return;
        }

        Configuration agreed = control.Suffix.Configurations.At(control.Frontiers.Applied);
        if (agreed.Epoch > ((ControlMachine)control.Machine).State.Epoch)
        {
            _request.Start(ControlCommand.Members(agreed.Epoch, MembersOf(agreed)));
        }
    }

    /// <summary>The members that hold data: voters and learners, from both halves of a joint configuration.</summary>
    private static ControlMember[] MembersOf(Configuration configuration)
    {
        List<ControlMember> members = [];
        foreach (ConfigurationMember member in configuration.Members)
        {
            if (member.HasData)
            {
                members.Add(new ControlMember(member.Replica, member.Incarnation));
            }
        }

        return [.. members];
    }
}
