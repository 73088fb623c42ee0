using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Raft;

/// <summary>Corrects this replica's address in every Raft group that has stored another one.</summary>
/// <remarks>A group stores no addresses until its first membership change, and is left alone until then.</remarks>
internal sealed class AddressAdvertiser(EngineLoop loop, string address) : IShardService
{
    private readonly Dictionary<GroupRuntime, Task> _inFlight = [];

    public long NextDeadline { get; private set; }

    public bool Turn()
    {
        if (loop.Shard.Now < NextDeadline)
        {
            return false;
        }

        NextDeadline = loop.Shard.Now + loop.Shard.LeaderlessTimeoutNs;
        foreach ((GroupRuntime group, Task change) in _inFlight)
        {
            _ = change.IsCompleted && _inFlight.Remove(group);
        }

        foreach (GroupRuntime group in loop.Groups)
        {
            Configuration current = group.Configuration;
            if (group.Driver is RaftDriver && !current.IsJoint && !_inFlight.ContainsKey(group)
                && current.Find(loop.Shard.Replica) is { Address.Length: > 0 } own && own.Address != address)
            {
                Request(group, new() { ExpectedEpoch = current.Epoch, Set = [own with { Address = address }] });
            }
        }

        return false;
    }

    private void Request(GroupRuntime group, MemberChange change)
    {
        var done = new TaskCompletionSource<MembershipOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        _inFlight.Add(group, done.Task);
        group.Inbox.PostToShard(source => group.Driver.ChangeMembers(change, source), done);
    }
}
