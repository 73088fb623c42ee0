using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A group as one real state machine, without replication.</summary>
internal sealed class FakeGroup(Placement placement, Func<IStoreMachine> create)
{
    private ulong _stamp;

    internal Placement Placement => placement;

    internal IStoreMachine Machine { get; private set; } = create();

    internal DataMachine Data => (DataMachine)Machine;

    /// <summary>The replicas that have opened it, including those that have deleted it since.</summary>
    internal HashSet<uint> Opened { get; } = [];

    internal HashSet<uint> Deleted { get; } = [];

    /// <summary>It has no quorum, whichever replicas are alive.</summary>
    internal bool IsDown { get; set; }

    /// <summary>The engine's refusal of every command. Queries are still served.</summary>
    internal RefusalCode Refuses { get; set; }

    /// <summary>The error of the leader's clock.</summary>
    internal TimeSpan ClockOffset { get; set; }

    internal ulong Term { get; set; } = 1;

    internal ulong Index { get; private set; }

    internal bool IsOn(uint replica) => Opened.Contains(replica) && !Deleted.Contains(replica);

    internal static byte[] Save(IStateMachine machine)
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        Finish(machine.Capture()!.WriteAsync(pipe.Writer, CancellationToken.None));
        pipe.Writer.Complete();
        Assert.True(pipe.Reader.TryRead(out System.IO.Pipelines.ReadResult read));
        return read.Buffer.ToArray();
    }

    internal static void Load(IStateMachine machine, byte[] snapshot) =>
        Finish(machine.RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(snapshot)), CancellationToken.None));

    /// <summary>Replaces the state with a snapshot, which may be an old one.</summary>
    internal void Restore(byte[] snapshot)
    {
        Machine = create();
        Load(Machine, snapshot);
    }

    /// <summary>Continues in a new term, on a state machine that was restored from a snapshot.</summary>
    internal void ChangeLeader()
    {
        ulong digest = Machine.StateDigest;
        Restore(Save(Machine));
        Assert.Equal(digest, Machine.StateDigest);
        Term++;
    }

    internal GroupReply Serve(GroupCall call, TimeSpan now)
    {
        var reply = new ArrayBufferWriter<byte>();
        if (call.Kind == CallKind.Query)
        {
            return new GroupReply(Machine.Query(call.Request.Span, reply), reply.WrittenMemory)
            {
                Coordinate = new LineCoordinate(placement.Group, 1, Term, Index),
            };
        }

        if (Refuses != RefusalCode.None)
        {
            return CallCodec.DecodeReply(
                CallCodec.Encode(new GroupReply(GroupOutcome.Refused) { Refusal = new Refusal(Refuses) }));
        }

        Assert.InRange(call.Request.Length, 1, Limits.EntryBytesMax);
        _stamp = ulong.Max(_stamp + 1, HybridTime.Of(FakeClock.Epoch + now + ClockOffset));
        GroupOutcome outcome = Machine.Execute(call.Request.Span, new(Term, ++Index, _stamp), reply);
        Assert.InRange(reply.WrittenCount, 0, call.MaxReplyBytes);
        return new GroupReply(outcome, reply.WrittenMemory)
        {
            Coordinate = new LineCoordinate(placement.Group, 1, Term, Index),
            Stamp = _stamp,
        };
    }

    private static void Finish(ValueTask task)
    {
        Assert.True(task.IsCompleted);
        task.GetAwaiter().GetResult();
    }
}
