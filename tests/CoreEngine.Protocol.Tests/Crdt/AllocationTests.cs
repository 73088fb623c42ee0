using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Steady states allocate nothing, and what was removed takes no memory.</summary>
public sealed class AllocationTests
{
    private readonly ByteBuffer _results = new();
    private readonly ByteBuffer _command = new();

    /// <summary>Bytes that so many calls allocate on this thread once all has grown to its size: the least of a few
    /// rounds, since the runtime itself allocates now and then.</summary>
    internal static long BytesOf(int calls, Action call)
    {
        long least = long.MaxValue;
        for (int round = 0; round < 5; round++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            for (int i = 0; i < calls; i++)
            {
                call();
            }

            least = long.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        return least;
    }

    [Theory]
    [InlineData((byte)ObjectKind.Counter, (byte)OperationCode.Increment, (byte)OperationCode.Reset)]
    [InlineData((byte)ObjectKind.Set, (byte)OperationCode.Add, (byte)OperationCode.Remove)]
    [InlineData((byte)ObjectKind.LwwRegister, (byte)OperationCode.Assign, (byte)OperationCode.Reset)]
    [InlineData((byte)ObjectKind.MvRegister, (byte)OperationCode.Assign, (byte)OperationCode.Reset)]
    [InlineData((byte)ObjectKind.EnableWinsFlag, (byte)OperationCode.Enable, (byte)OperationCode.Disable)]
    public void Execute_AllocatesNothing(byte kind, byte up, byte down)
    {
        var replica = new CrdtReplica(1, eventBytesMax: 1 << 14);
        byte[] path = CrdtReplica.Path(((ObjectKind)kind, "x"));
        bool isLast = kind == (byte)ObjectKind.Counter;
        int step = 0;
        Assert.Equal(0, BytesOf(2000, () =>
        {
            step++;

            // A counter's resets leave a mark each until a cut.
            var code = (OperationCode)(step % 2 == 0 && !isLast ? down : up);
            Run(replica, path, code, code is OperationCode.Assign or OperationCode.Increment ? [2] : []);
        }));
    }

    [Fact]
    public void Apply_AllocatesNothing()
    {
        var writer = new CrdtReplica(1);
        var reader = new CrdtReplica(2, eventBytesMax: 1 << 14);
        Fill(writer, 10_000);
        reader.Pull(writer);
        var deltas = new List<byte[]>();
        ulong first = writer.Sequence + 1;
        for (int i = 0; i < 5000; i++)
        {
            _ = writer.Do(ObjectKind.Set, "s", i % 2 == 0 ? OperationCode.Add : OperationCode.Remove, "new");
            var delta = new ByteBuffer();
            Assert.Equal(1, writer.State.WriteInterval(1, first + (ulong)i, 1, delta));
            deltas.Add(delta.Written.ToArray());
        }

        int at = 0;
        Assert.Equal(0, BytesOf(1000, () => reader.State.Apply(deltas[at++])));
        Assert.Equal(writer.State.Store.Digest, reader.State.Store.Digest);
    }

    [Fact]
    public void Elements_TakeFewBytes_AndRemovedOnesNoneAfterACut()
    {
        var replica = new CrdtReplica(1);
        var other = new CrdtReplica(2);
        Fill(replica, 65_000);
        Assert.InRange(replica.State.Store.BytesReserved / 65_000, 48, 100);
        foreach (ObjectKind kind in new[] { ObjectKind.Set, ObjectKind.RemoveWinsSet, ObjectKind.LwwMap })
        {
            OperationCode add = kind == ObjectKind.LwwMap ? OperationCode.Assign : OperationCode.Add;
            for (int i = 0; i < 1000; i++)
            {
                _ = replica.Do(kind, "gone", add, $"{i}");
                _ = replica.Do(kind, "gone", OperationCode.Remove, $"{i}");
            }
        }

        for (int i = 0; i < 65_000; i++)
        {
            _ = replica.Do(ObjectKind.Set, "s", OperationCode.Remove, $"element {i}");
        }

        new CrdtControl([replica, other]).Finish();
        Assert.Equal(0, replica.State.Store.Count);
        Assert.Equal(0, replica.State.Store.BytesInUse);
        Assert.InRange(replica.State.Store.BytesReserved, 0, 128 * 1024);
        Assert.Empty(replica.State.Store.Marked);
    }

    private static void Fill(CrdtReplica replica, int count)
    {
        for (int i = 0; i < count; i++)
        {
            _ = replica.Do(ObjectKind.Set, "s", OperationCode.Add, $"element {i}");
        }
    }

    private void Run(CrdtReplica replica, byte[] path, OperationCode code, ReadOnlySpan<byte> value)
    {
        _results.Clear();
        _command.Clear();
        Operation.Write(_command, code, path, default, value);
        Assert.True(replica.State.Execute(_command.Written, 0, _results) == OperationRefusal.None);
    }
}
