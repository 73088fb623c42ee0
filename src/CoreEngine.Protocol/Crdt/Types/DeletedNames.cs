using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Security.Cryptography;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Packs the generations of a partition's deleted names into values, which need not be in memory.</summary>
/// <remarks>A name's generation is the highest in its register and in its bucket's runs. A run is a sorted array of
/// big-endian records: 12 bytes of the name's SHA-256, then a generation. Packing never changes that maximum, so any
/// replica may do it at any time, with ordinary events.</remarks>
internal static class DeletedNames
{
    /// <summary>A bucket is a top-level object of this kind, and each of its values is a run.</summary>
    internal const ObjectKind Kind = ObjectKind.MvRegister;
    internal const int Buckets = 1024;

    private const int RecordBytes = 16;
    private const int GenerationBits = 32;
    private const int RunRecordsMax = 4096;

    internal static int BucketOf(ReadOnlySpan<byte> name) => (int)(StateHash.Of(name) % Buckets);

    /// <summary>Writes the operation that packs those of a bucket's names that are still deleted.</summary>
    /// <param name="names">Each has a length prefix.</param>
    internal static void WritePack(ByteBuffer target, int bucket, ReadOnlySpan<byte> names) =>
        Operation.Write(target, OperationCode.Pack, PathOf(bucket), default, names);

    /// <summary>The generation in a name's register; 0 if it has none.</summary>
    internal static ulong Registered(DotStore store, ReadOnlySpan<byte> name)
    {
        int slot = RegisterRule.Best(store, store.Objects.Find(0, ObjectKind.MaxRegister, name));
        return slot >= 0 && BinaryPrimitives.TryReadUInt64BigEndian(store.ValueOf(slot), out ulong value) ? value : 0;
    }

    /// <summary>A name's generation; 0 if it was never used. It may read the store's file.</summary>
    internal static ulong GenerationOf(DotStore store, ReadOnlySpan<byte> name, ByteBuffer? scratch = null) =>
        ulong.Max(Registered(store, name), Packed(store, name, scratch));

    /// <summary>A name's generation in the runs; 0 if it is in none.</summary>
    internal static ulong Packed(DotStore store, ReadOnlySpan<byte> name, ByteBuffer? scratch)
    {
        ulong generation = 0;
        int row = store.Objects.Find(PathOf(BucketOf(name)));
        if (row < 0)
        {
            return generation;
        }

        UInt128 key = KeyOf(name);
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            generation = ulong.Max(generation, Find(store.BytesOf(store[slot], scratch), key));
        }

        return generation;
    }

    internal static OperationRefusal Pack(Mutation mutation, in Operation operation)
    {
        DotStore store = mutation.Store;
        List<UInt128> records = [];
        var names = new ByteReader(operation.Value);
        while (names.TryBytes(CrdtLimits.NameBytesMax, out ReadOnlySpan<byte> name))
        {
            if (!operation.Path.SequenceEqual(PathOf(BucketOf(name))))
            {
                return OperationRefusal.Malformed;
            }

            // An odd register can be a late creation that a packed deletion has overtaken.
            ulong generation = Registered(store, name);
            if (ulong.IsOddInteger(generation))
            {
                generation = GenerationOf(store, name);
            }

            if (generation is > 0 and <= uint.MaxValue && ulong.IsEvenInteger(generation))
            {
                records.Add((KeyOf(name) << GenerationBits) | generation);
                mutation.RemoveAll(store.Objects.Find(0, ObjectKind.MaxRegister, name), default);
            }
        }

        if (records.Count > 0)
        {
            MergeShortRuns(mutation, records);
            AddRun(mutation, records);
        }

        return OperationRefusal.None;
    }

    private static byte[] PathOf(int bucket) => [1, (byte)Kind, 2, (byte)(bucket >> 8), (byte)(bucket & 0xFF)];

    private static UInt128 KeyOf(ReadOnlySpan<byte> name)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        _ = SHA256.HashData(name, hash);
        return RecordAt(hash, 0) >> GenerationBits;
    }

    private static UInt128 RecordAt(ReadOnlySpan<byte> run, int index) =>
        BinaryPrimitives.ReadUInt128BigEndian(run[(index * RecordBytes)..]);

    private static uint Find(ReadOnlySpan<byte> run, UInt128 key)
    {
        while (run.Length >= RecordBytes)
        {
            int middle = run.Length / RecordBytes / 2;
            UInt128 record = RecordAt(run, middle);
            int order = key.CompareTo(record >> GenerationBits);
            if (order == 0)
            {
                return uint.CreateTruncating(record);
            }

            run = order < 0 ? run[..(middle * RecordBytes)] : run[((middle + 1) * RecordBytes)..];
        }

        return 0;
    }

    /// <summary>Takes in the runs of similar size, so a bucket has few runs and a record is seldom rewritten.</summary>
    private static void MergeShortRuns(Mutation mutation, List<UInt128> records)
    {
        DotStore store = mutation.Store;
        List<(int Records, ulong Dot)> runs = [];
        for (int slot = store.FirstOf(mutation.Object); slot >= 0; slot = store[slot].NextInObject)
        {
            runs.Add((store[slot].ValueLength / RecordBytes, store[slot].Dot));
        }

        runs.Sort();
        foreach ((int count, ulong dot) in runs)
        {
            if (count > 2 * records.Count || count + records.Count > RunRecordsMax)
            {
                return;
            }

            int slot = store.Find(dot);
            ReadOnlySpan<byte> run = store.ValueOf(slot);
            for (int i = 0; i < count; i++)
            {
                records.Add(RecordAt(run, i));
            }

            mutation.Remove(slot);
        }
    }

    private static void AddRun(Mutation mutation, List<UInt128> records)
    {
        records.Sort();
        ByteBuffer run = mutation.Scratch;
        run.Clear();
        for (int i = 0; i < records.Count; i++)
        {
            bool isHighest = i + 1 == records.Count || (records[i] ^ records[i + 1]) > uint.MaxValue;
            if (isHighest)
            {
                BinaryPrimitives.WriteUInt128BigEndian(run.Take(RecordBytes), records[i]);
            }
        }

        mutation.Add(mutation.Object, default, run.Written);
    }
}
