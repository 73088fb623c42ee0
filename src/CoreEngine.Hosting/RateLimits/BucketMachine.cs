using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using static System.Buffers.Binary.BinaryPrimitives;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>The replicated buckets of all policies.</summary>
internal sealed class BucketMachine : IStateMachine
{
    private const byte Version = 1;
    private const byte PoolsVersion = 2;
    private const int HeaderBytes = 13;
    private const int BucketBytes = 36;
    private const int PooledBucketBytes = BucketBytes + sizeof(ulong);

    private readonly byte[] _reply = new byte[BucketRule.RequestsMax * sizeof(long)];
    private long _now;

    public bool InlineSafe => false;

    public long? MemoryBytes => Table.MemoryBytes;

    public ulong StateDigest => Table.Digest ^ (ulong)_now;

    internal BucketTable Table { get; private set; } = new();

    /// <summary>The log time of the last command. Any thread.</summary>
    internal long Now => Volatile.Read(ref _now);

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            replies.Reply(entry, Apply(entry.Command, CacheMachine.TimeOf(entry.Stamp)));
        }
    }

    public ISnapshot Capture() => new Snapshot(_now, Table.Capture());

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using Stream stream = reader.AsStream();
        byte[] fields = new byte[PooledBucketBytes];
        await stream.ReadExactlyAsync(fields.AsMemory(0, HeaderBytes), cancellationToken).ConfigureAwait(false);
        if (fields[0] is not (Version or PoolsVersion))
        {
            throw new InvalidDataException($"The rate limits' snapshot has version {fields[0]}. Run a newer release.");
        }

        Memory<byte> stored = fields.AsMemory(0, fields[0] == Version ? BucketBytes : PooledBucketBytes);
        Table = new BucketTable();
        Volatile.Write(ref _now, ReadInt64LittleEndian(fields.AsSpan(1)));
        for (int left = ReadInt32LittleEndian(fields.AsSpan(9)); left > 0; left--)
        {
            await stream.ReadExactlyAsync(stored, cancellationToken).ConfigureAwait(false);
            Table.Put(ReadUInt128LittleEndian(fields), new(
                ReadInt32LittleEndian(fields.AsSpan(16)),
                ReadInt64LittleEndian(fields.AsSpan(20)),
                ReadInt64LittleEndian(fields.AsSpan(28)),
                ReadUInt64LittleEndian(fields.AsSpan(BucketBytes))));
        }
    }

    /// <returns>Each request's result of <see cref="BucketRule.Take"/>; nothing for an invalid command.</returns>
    internal ReadOnlySpan<byte> Apply(ReadOnlySpan<byte> command, long time)
    {
        if (!BucketRule.TryRead(command, out BucketRule rule, out int requests))
        {
            return [];
        }

        Volatile.Write(ref _now, long.Max(_now, time));
        for (int i = 0; i < requests; i++)
        {
            (UInt128 key, uint permits) = BucketRule.ReadRequest(command, i);
            WriteInt64LittleEndian(_reply.AsSpan(i * sizeof(long)), Table.Take(rule, key, permits, _now));
        }

        return _reply.AsSpan(0, requests * sizeof(long));
    }

    private sealed class Snapshot(long now, KeyValuePair<UInt128, Bucket>[] buckets) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            bool hasPools = Array.Exists(buckets, static it => it.Value.Pool != 0);
            byte[] fields = new byte[PooledBucketBytes];
            fields[0] = hasPools ? PoolsVersion : Version;
            WriteInt64LittleEndian(fields.AsSpan(1), now);
            WriteInt32LittleEndian(fields.AsSpan(9), buckets.Length);
            await writer.WriteAsync(fields.AsMemory(0, HeaderBytes), cancellationToken).ConfigureAwait(false);
            Array.Sort(buckets, static (x, y) => x.Key.CompareTo(y.Key));
            foreach (KeyValuePair<UInt128, Bucket>[] some in buckets.Chunk(1024))
            {
                foreach ((UInt128 key, Bucket bucket) in some)
                {
                    WriteUInt128LittleEndian(fields, key);
                    WriteInt32LittleEndian(fields.AsSpan(16), bucket.Tokens);
                    WriteInt64LittleEndian(fields.AsSpan(20), bucket.RefilledAt);
                    WriteInt64LittleEndian(fields.AsSpan(28), bucket.FullAt);
                    WriteUInt64LittleEndian(fields.AsSpan(BucketBytes), bucket.Pool);
                    writer.Write(fields.AsSpan(0, hasPools ? PooledBucketBytes : BucketBytes));
                }

                await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
