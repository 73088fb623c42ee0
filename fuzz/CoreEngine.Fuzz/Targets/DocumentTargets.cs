using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Reconciliation;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Documents that merge: deltas of others, operations of hosts, what the control group agrees on.</summary>
internal static class DocumentTargets
{
    internal static IReadOnlyList<Target> List { get; } =
    [
        new("delta", Delta, Deltas()),
        new("operations", Operations, OperationSeeds()),
        new("control-state", ControlStateBytes, [ControlSeed()]),
        new("reconciliation", Reconciliation, [[0, 1, 1, .. new byte[40]], [1, .. new byte[40]]]),
    ];

    /// <summary>A delta that is taken in once changes nothing the second time.</summary>
    private static bool Delta(ReadOnlySpan<byte> bytes)
    {
        var state = new DocumentState();
        state.Begin(9, 1009);
        Protocol.Crdt.ApplyResult first = state.Apply(bytes);
        Protocol.Crdt.ApplyResult second = state.Apply(bytes);
        Invariant.Holds(second.Events == 0);
        return first.Events > 0;
    }

    private static bool Operations(ReadOnlySpan<byte> bytes)
    {
        var state = new DocumentState();
        state.Begin(1, 1001);
        return state.Execute(bytes, 1, new ByteBuffer()) == OperationRefusal.None;
    }

    private static bool ControlStateBytes(ReadOnlySpan<byte> bytes) => ControlState.TryRead(bytes, out _);

    private static bool Reconciliation(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return false;
        }

        var reader = new ByteReader(bytes[1..]);
        return (bytes[0] & 1) == 0
            ? SketchBlock.TryReadHead(bytes[1..], out _)
            : RangePage.TryRead(ref reader, out _);
    }

    private static List<byte[]> OperationSeeds()
    {
        var seeds = new List<byte[]>();
        foreach (ObjectKind kind in Enum.GetValues<ObjectKind>())
        {
            for (byte code = 1; code <= 9; code++)
            {
                seeds.Add(OperationOf((OperationCode)code, kind));
            }
        }

        return seeds;
    }

    private static byte[] OperationOf(OperationCode code, ObjectKind kind)
    {
        byte[] name = Encoding.UTF8.GetBytes("x");
        byte[] path = [1, (byte)kind, (byte)name.Length, .. name];
        var operation = new ByteBuffer();
        Operation.Write(operation, code, path, code == OperationCode.Assign ? default : "e"u8, [2]);
        return operation.Written.ToArray();
    }

    /// <summary>What another replica sends after such operations.</summary>
    private static List<byte[]> Deltas()
    {
        var seeds = new List<byte[]>();
        foreach (byte[] operation in OperationSeeds())
        {
            var state = new DocumentState();
            state.Begin(1, 1001);
            var delta = new ByteBuffer();
            if (state.Execute(operation, 1, new ByteBuffer()) == OperationRefusal.None
                && state.WriteInterval(1, 1, Target.DefaultInputBytesMax, delta) > 0)
            {
                seeds.Add(delta.Written.ToArray());
            }
        }

        return seeds;
    }

    private static byte[] ControlSeed()
    {
        var written = new ByteBuffer();
        new ControlState().Write(written);
        return written.Written.ToArray();
    }
}
