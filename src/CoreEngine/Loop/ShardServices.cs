using System;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Protocol;

namespace CoreEngine.Loop;

/// <summary>Calls a shard's services in the order in which they were added.</summary>
internal sealed class ShardServices : IPeerObserver
{
    private readonly IShardService?[] _handlers = new IShardService?[byte.MaxValue + 1];
    private IShardService[] _all = [];
    private IShardService[] _running = [];

    internal long NextDeadline
    {
        get
        {
            long deadline = long.MaxValue;
            foreach (IShardService service in _running)
            {
                deadline = long.Min(deadline, service.NextDeadline);
            }

            return deadline;
        }
    }

    internal void Add(IShardService service)
    {
        _all = [.. _all, service];
        _running = [.. _running, service];
        AssignHandlers();
    }

    /// <summary>Adds state that the stages of all groups share, and that needs no turns.</summary>
    internal void AddPassive(IShardService service) => _all = [.. _all, service];

    /// <summary>Any thread: finds a service by its type.</summary>
    internal T Get<T>()
        where T : class, IShardService =>
        Find<T>() ?? throw new InvariantException($"the shard has no {typeof(T).Name}");

    /// <summary>The same for one that a simulated shard lacks.</summary>
    internal T? Find<T>()
        where T : class, IShardService => Array.Find(_all, static service => service is T) as T;

    internal void StopTrustingPeers()
    {
        _running = Array.FindAll(_running, static service => !service.TrustsPeers);
        AssignHandlers();
    }

    /// <returns>Null if frames of this type belong to a group.</returns>
    internal IShardService? HandlerOf(MessageType type) => _handlers[(byte)type];

    internal void GroupMissing(in FrameHeader header)
    {
        foreach (IShardService service in _running)
        {
            service.GroupMissing(header);
        }
    }

    internal bool Turn()
    {
        bool any = false;
        foreach (IShardService service in _running)
        {
            any |= service.Turn();
        }

        return any;
    }

    internal void BeforeWrite()
    {
        foreach (IShardService service in _running)
        {
            service.BeforeWrite();
        }
    }

    internal void GroupStopping(GroupRuntime group) => Array.ForEach(_all, service => service.GroupStopping(group));

    internal void GroupRemoved(GroupRuntime group, int position) =>
        Array.ForEach(_all, service => service.GroupRemoved(group, position));

    internal void LinkChanged(in LinkEvent change)
    {
        foreach (IShardService service in _running)
        {
            service.LinkChanged(change);
        }
    }

    public void PeerAdded(uint replica)
    {
        foreach (IShardService service in _running)
        {
            (service as IPeerObserver)?.PeerAdded(replica);
        }
    }

    public void PeerRemoved(uint replica)
    {
        foreach (IShardService service in _running)
        {
            (service as IPeerObserver)?.PeerRemoved(replica);
        }
    }

    private void AssignHandlers()
    {
        foreach (MessageType type in Enum.GetValues<MessageType>())
        {
            _handlers[(byte)type] = Array.Find(_running, service => service.Handles(type));
        }
    }
}
