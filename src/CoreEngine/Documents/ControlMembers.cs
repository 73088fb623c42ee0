using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Documents;

/// <summary>Tells the control group who its members are, since its machine does not see configurations: whoever leads
/// does so after each change of them.</summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class ControlMembers(ShardContext shard, GroupRuntime control)
{
    private readonly ControlQuestion _question = new(shard, control);

    /// <summary>When it wants to turn next. Monotonic nanoseconds.</summary>
    internal long DeadlineNs => _question.DeadlineNs;

    /// <summary>Looks whether there is something to tell.</summary>
    internal void Turn()
    {
        _ = _question.TryTake(out _, out _);
        if (_question.IsOpen || control.Fault is not null || control.Core.Status.Role != Role.Leader)
        {
            return;
        }

        Configuration agreed = control.Suffix.Configurations.At(control.Frontiers.Applied);
        if (agreed.Epoch > ((ControlMachine)control.Machine).State.Epoch)
        {
            _question.Ask(ControlCommand.Members(agreed.Epoch, MembersOf(agreed)));
        }
    }

    /// <summary>Who holds data, and so may have what others lack: voters and learners, of both halves while there are
    /// two.</summary>
    private static ControlMember[] MembersOf(Configuration configuration)
    {
        List<ControlMember> members = [];
        foreach (ConfigurationMember member in configuration.Members)
        {
            if (member.MayLead || member.Kind == Model.MemberKind.Learner)
            {
                members.Add(new ControlMember(member.Replica, member.Incarnation));
            }
        }

        return [.. members];
    }
}
