using System;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Goal: commands on lists and trees give valid events, and the same ones whenever a log is replayed. Method:
/// digests, compared with a restarted replica and with those that 0.2.0 computed.</summary>
public sealed class SequenceReplayTests
{
    [Theory]
    [InlineData((byte)ObjectKind.List, "6473 81066F4E97FF96F4FC55A7D0CA594B64")]
    [InlineData((byte)ObjectKind.Tree, "7486 45BCCA66D31FD482C8D87DC46C4B7C4A")]
    public void OnlyCommandsOfTheLastRelease_ReplayToItsState(byte kind, string released)
    {
        var command = new ByteBuffer();
        DocumentLog.WriteOperations(command, [], 0);
        Assert.Equal(released, new SequenceWorkload((ObjectKind)kind, [Operation.AnyResetSize]).Run());
        Assert.NotEqual(released, new SequenceWorkload((ObjectKind)kind, [.. command.Written[1..]]).Run());
    }

    [Theory]
    [InlineData((byte)ObjectKind.List)]
    [InlineData((byte)ObjectKind.Tree)]
    public void ACommand_HasTheSameEffectAfterARestart(byte kind)
    {
        var steps = new SequenceSteps(new CrdtReplica(1), (ObjectKind)kind);
        for (int i = 0; i < 400; i++)
        {
            var restarted = new SequenceSteps(steps.Replica.Restart(), steps.Kind);
            steps.Do(OperationCode.Insert, new(i + 2, AnchorKind.Index, 0, i / 2));
            restarted.Do(OperationCode.Insert, new(i + 2, AnchorKind.Index, 0, i / 2));
            Assert.Equal((i, steps.Replica.State.Store.Digest), (i, restarted.Replica.State.Store.Digest));
        }
    }

    [Theory]
    [InlineData((byte)ObjectKind.List)]
    [InlineData((byte)ObjectKind.Tree)]
    public void AChangeThatRekeysItsOwnItems_CanBeOrdered(byte kind)
    {
        (var operations, var random) = (new ByteBuffer(), new Random(1));
        (DocumentState state, byte[] path) = (new CrdtReplica(1).State, SequenceSteps.PathOf((ObjectKind)kind));
        OrderedChange? ordered = null;

        // An insertion has two events unless it replaces keys. At worst, the change becomes too large.
        for (int i = 0, at = 0; (ordered?.Count ?? 0) <= 2 * i; i++, at += random.Next(2))
        {
            byte[] element = SequenceSteps.Element(new(i + 2, AnchorKind.Index, 0, at));
            Operation.Write(operations, OperationCode.Insert, path, element, []);
            if (i % 25 == 0)
            {
                Assert.Equal(default, state.PrepareOrdered(operations.Written, 1, new ByteBuffer(), out ordered));
            }
        }

        Assert.True(ordered!.IsValid());
    }
}
