using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Every decoder under random bytes and under damaged good ones: it says no or yes, the same twice, and
/// reserves nothing that the input does not pay for.</summary>
public sealed class HostileBytesTests
{
    /// <summary>Vectors are dense by actor: the highest actor number costs half a MiB, once.</summary>
    private const long OnceBytesMax = 4 << 20;

    private delegate bool Decoder(ReadOnlySpan<byte> bytes);

    [Fact]
    public void Crdt_S59_HugeRunInTwentyBytes_IsRefusedBeforeAnyAllocation()
    {
        var bytes = new ByteBuffer();
        Interval.WriteHead(bytes, 1, 1, 1, 5, 0);
        var removal = new ByteBuffer();
        removal.Byte((byte)EventFlags.Removes);
        removal.Varint(1);
        removal.Varint(new Dot(1, 1).Value);
        removal.Varint(1UL << 40);
        bytes.Bytes(removal.Written);
        byte[] delta = bytes.Written.ToArray();
        var replica = new CrdtReplica(2);
        Assert.Equal(RejectReason.Malformed, replica.State.Apply(delta).Reason);
        Assert.Equal(0, AllocationTests.BytesOf(100, () => replica.State.Apply(delta)));

        var announced = new ByteBuffer();
        Interval.WriteHead(announced, 1, 1, int.MaxValue, 5, 0);
        Assert.Equal(RejectReason.Malformed, replica.State.Apply(announced.Written).Reason);
    }

    [Fact]
    public void Crdt_S59_Decoders_NeverThrowAndNeverReserveMoreThanTheInputIsWorth()
    {
        var vector = new VersionVector();
        Check("interval", Deltas(), static bytes => Interval.TryRead(bytes, out _));
        Check("event", Events(), static bytes => EventCodec.TryRead(bytes, out _));
        Check("path", Paths(), static bytes =>
        {
            var reader = new ByteReader(bytes);
            return ObjectPath.TryRead(ref reader, out _);
        });
        Check("operation", Operations(), static bytes =>
        {
            var reader = new ByteReader(bytes);
            return Operation.TryRead(ref reader, out _);
        });
        Check("vector", Vectors(), bytes =>
        {
            var reader = new ByteReader(bytes);
            return vector.TryRead(ref reader);
        });
        var lives = new ActorBoots();
        Check("lives", Lives(), bytes =>
        {
            var reader = new ByteReader(bytes);
            return lives.TryRead(ref reader);
        });
    }

    [Fact]
    public void Crdt_S59_StatesUnderHostileInput_StayReadable()
    {
        List<byte[]> deltas = Deltas();
        List<byte[]> operations = Operations();
        List<byte[]> states = States();
        for (ulong seed = 1; seed <= 300; seed++)
        {
            var random = new Prng(seed);
            var replica = new CrdtReplica(9);
            for (int i = 0; i < 100; i++)
            {
                _ = replica.State.Apply(Damage(random, deltas));
                _ = replica.State.Execute(Damage(random, operations), 0, new ByteBuffer());
            }

            // Whatever was let in can be read, written, read back, and joined.
            _ = CrdtChange.Read(replica);
            Assert.Equal(replica.Bytes(), replica.Restart().Bytes());
            var store = new DotStore();
            var entries = new StateReader(store);
            byte[] bytes = Damage(random, states);
            var source = new ByteReader(bytes);
            while (!source.IsAtEnd && entries.TryRead(ref source))
            {
                Assert.True(store.Count <= bytes.Length);
            }

            entries.End();
        }
    }

    private static void Check(string name, List<byte[]> good, Decoder decode)
    {
        foreach (byte[] bytes in good)
        {
            Assert.True(decode(bytes), name);
        }

        long sizes = 0;
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (ulong seed = 1; seed <= 20_000; seed++)
        {
            byte[] bytes = Damage(new Prng(seed), good);
            sizes += (4L * bytes.Length) + 512;
            bool verdict = decode(bytes);
            if (verdict != decode(bytes))
            {
                Assert.Fail($"{name}: two verdicts on {Convert.ToHexString(bytes)}");
            }
        }

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, sizes + OnceBytesMax);
    }

    /// <summary>A good input with some bytes changed, cut off, or put in; or nothing but chance.</summary>
    private static byte[] Damage(Prng random, List<byte[]> good)
    {
        byte[] bytes = (byte[])good[(int)random.Between(0, good.Count)].Clone();
        if (random.Chance(1, 5))
        {
            bytes = new byte[random.Between(0, 64)];
            for (int i = 0; i < bytes.Length; i++)
            {
                bytes[i] = (byte)random.Between(0, 256);
            }
        }

        for (long count = random.Between(0, 4); count > 0 && bytes.Length > 0; count--)
        {
            long at = random.Between(0, bytes.Length);
            byte extreme = random.Chance(1, 2) ? (byte)0xFF : (byte)random.Between(0, 256);
            bytes[at] = random.Chance(1, 3) ? (byte)(bytes[at] ^ (1 << (int)random.Between(0, 8))) : extreme;
        }

        return random.Chance(1, 4) ? bytes[..(int)random.Between(0, bytes.Length + 1)] : bytes;
    }

    private static CrdtReplica Busy(ulong seed)
    {
        var random = new Prng(seed);
        CrdtReplica[] replicas = KernelTests.Make(3);
        for (int i = 0; i < 60; i++)
        {
            CrdtReplica replica = replicas[random.Between(0, 3)];
            CrdtChange.Do(random, replica, CrdtChange.Kinds[random.Between(0, CrdtChange.Kinds.Length)]);
            if (i % 7 == 0)
            {
                replica.Pull(replicas[random.Between(0, 3)]);
            }
        }

        new CrdtControl(replicas).Cut(replicas[0]);
        CrdtReplica.Settle(replicas);
        return replicas[0];
    }

    private static List<byte[]> Deltas()
    {
        var deltas = new List<byte[]>();
        for (ulong seed = 1; seed <= 10; seed++)
        {
            deltas.AddRange(Busy(seed).DeltasFor(new CrdtReplica(9), lengthMax: 100));
        }

        return deltas;
    }

    private static List<byte[]> Events()
    {
        var events = new List<byte[]>();
        foreach (byte[] delta in Deltas())
        {
            Assert.True(Interval.TryRead(delta, out Interval interval));
            var reader = new ByteReader(interval.Events);
            while (reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes))
            {
                events.Add(bytes.ToArray());
            }
        }

        return events;
    }

    private static List<byte[]> Paths() =>
    [
        CrdtReplica.Path((ObjectKind.Set, "set")),
        CrdtReplica.Path((ObjectKind.Map, "map"), (ObjectKind.UpdateWinsMap, "inner"), (ObjectKind.Counter, "")),
    ];

    private static List<byte[]> Operations()
    {
        var operations = new List<byte[]>();
        for (byte code = 1; code <= 8; code++)
        {
            foreach (ObjectKind kind in CrdtChange.Kinds)
            {
                var operation = new ByteBuffer();
                Operation.Write(
                    operation,
                    (OperationCode)code,
                    CrdtReplica.Path((kind, "x")),
                    code == 3 ? default : "\u0001"u8,
                    [2]);
                operations.Add(operation.Written.ToArray());
            }
        }

        return operations;
    }

    private static List<byte[]> Vectors()
    {
        var vectors = new List<byte[]>();
        for (ulong seed = 1; seed <= 10; seed++)
        {
            var vector = new ByteBuffer();
            Busy(seed).State.Vector.Write(vector);
            vectors.Add(vector.Written.ToArray());
        }

        return vectors;
    }

    private static List<byte[]> Lives()
    {
        var lives = new ByteBuffer();
        Busy(1).State.Boots.Write(lives);
        return [lives.Written.ToArray()];
    }

    private static List<byte[]> States()
    {
        var states = new List<byte[]>();
        for (ulong seed = 1; seed <= 10; seed++)
        {
            var state = new ByteBuffer();
            StateWriter.WriteAll(Busy(seed).State.Store, state);
            states.Add(state.Written.ToArray());
        }

        return states;
    }
}
