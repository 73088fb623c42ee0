using System;
using System.Buffers;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A group as one real state machine without an engine. See <see cref="TestCluster.IsReplicated"/>.</summary>
internal sealed class UnreplicatedGroup(uint id, Func<IStoreMachine> create)
{
    private ulong _term = 1;
    private ulong _stamp;

    internal IStoreMachine Machine { get; private set; } = create();

    internal ulong Index { get; private set; }

    /// <summary>Continues in a new term, on a state machine that was restored from a snapshot.</summary>
    internal void ChangeLeader()
    {
        IStoreMachine old = Machine;
        Machine = create();
        TestGroup.Load(Machine, TestGroup.Save(old));
        Assert.Equal(old.StateDigest, Machine.StateDigest);
        _term++;
    }

    /// <param name="now">The leader's wall clock.</param>
    internal GroupReply Serve(GroupCall call, DateTimeOffset now)
    {
        var reply = new ArrayBufferWriter<byte>();
        if (call.Kind == CallKind.Query)
        {
            return new GroupReply(Machine.Query(call.Request.Span, reply), reply.WrittenMemory)
            {
                Coordinate = new LineCoordinate(id, 1, _term, Index),
            };
        }

        Assert.InRange(call.Request.Length, 1, Limits.EntryBytesMax);
        _stamp = ulong.Max(_stamp + 1, HybridTime.Of(now));
        GroupOutcome outcome = Machine.Execute(call.Request.Span, new(_term, ++Index, _stamp), reply);
        return new GroupReply(outcome, reply.WrittenMemory)
        {
            Coordinate = new LineCoordinate(id, 1, _term, Index),
            Stamp = _stamp,
        };
    }
}
