using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Snapshots;
using CoreEngine.Threading;

namespace CoreEngine.Backup;

/// <summary>Encodes a backup into a stream, one frame at a time.</summary>
internal sealed class BackupWriter(Stream target, BackupSummary info, CancellationToken cancellationToken) : IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly ByteBuffer _frame = new();
    private readonly List<ItemHeader> _items = [];

    internal byte Version { get; private set; }

    public void Dispose() => _hash.Dispose();

    internal async ValueTask BeginAsync(byte version)
    {
        Version = version;
        _frame.Raw(BackupFormat.Magic);
        _frame.Byte(version);
        await WriteAsync().ConfigureAwait(false);
        Start(BackupFrame.Header);
        info.Cluster.Write(_frame.Take(ClusterId.Bytes));
        _frame.Varint(info.Replica);
        _frame.Varint((ulong)info.CreatedAt.ToUnixTimeMilliseconds());
        _frame.Varint((ulong)info.Shards);
        await SealAsync().ConfigureAwait(false);
    }

    internal ValueTask AddItemAsync(ItemHeader item)
    {
        _items.Add(item);
        Start(BackupFrame.Item);
        item.Write(_frame);
        return SealAsync();
    }

    internal ValueTask AddChunkAsync(SnapshotSection section, SnapshotCodec codec, int raw, ReadOnlySpan<byte> stored)
    {
        Start(BackupFrame.Chunk);
        _frame.Varint((ulong)section);
        _frame.Varint((ulong)codec);
        _frame.Varint((ulong)raw);
        _frame.Bytes(stored);
        return SealAsync();
    }

    internal ValueTask AddStateAsync(Stream state) =>
        AddStateAsync((raw, token) => state.ReadAtLeastAsync(raw, raw.Length, throwOnEndOfStream: false, token));

    /// <summary>Compresses a state machine's bytes into chunks.</summary>
    internal async ValueTask AddStateAsync(Func<Memory<byte>, CancellationToken, ValueTask<int>> fill)
    {
        byte[] raw = new byte[SnapshotFormat.ChunkBytesMax];
        byte[] stored = new byte[raw.Length];
        while (await fill(raw, cancellationToken).ConfigureAwait(false) is > 0 and int read)
        {
            SnapshotCodec codec = SnapshotCodecs.Compress(SnapshotCodec.Lz4, raw.AsSpan(0, read), stored, out int size);
            await AddChunkAsync(SnapshotSection.Machine, codec, read, stored.AsSpan(0, size)).ConfigureAwait(false);
        }
    }

    /// <summary>Compresses the records of a logged item into chunks.</summary>
    internal async ValueTask AddLogAsync(ReadOnlyMemory<byte> records)
    {
        byte[] stored = new byte[SnapshotFormat.ChunkBytesMax];
        for (int offset = 0; offset < records.Length; offset += stored.Length)
        {
            ReadOnlySpan<byte> raw = records.Span.Slice(offset, int.Min(stored.Length, records.Length - offset));
            SnapshotCodec codec = SnapshotCodecs.Compress(SnapshotCodec.Lz4, raw, stored, out int size);
            await AddChunkAsync(BackupFormat.LogSection, codec, raw.Length, stored.AsSpan(0, size))
                .ConfigureAwait(false);
        }
    }

    /// <summary>Writes an item with the bytes of a view.</summary>
    /// <param name="item">Its header.</param>
    /// <param name="view">Stays the caller's, unless <paramref name="hold"/> is given.</param>
    /// <param name="hold">Ends as soon as the view has been read, which need not wait for the target.</param>
    internal async Task AddAsync(ItemHeader item, ISnapshot view, ViewHold? hold = null)
    {
        var pipe = new WorkerScheduler(PoolWorkers.Current).CreatePipe(64 * 1024);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task writing = ProduceAsync(view, hold, pipe.Writer, stop.Token);
        try
        {
            using Stream bytes = pipe.Reader.AsStream();
            using var state = new ViewReader(bytes);
            if (hold is { Directory: { } directory })
            {
                state.SpoolWhen(() => state.IsStalled || hold.IsInTheWay(), directory, pipe.Writer.CancelPendingFlush);
            }

            await AddItemAsync(item).ConfigureAwait(false);
            await AddStateAsync(state.FillAsync).ConfigureAwait(false);
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await writing.ConfigureAwait(false);
        }
    }

    internal async ValueTask EndAsync()
    {
        byte[] checksum = _hash.GetCurrentHash();
        Start(BackupFrame.End);
        _frame.Raw(checksum);
        await SealAsync().ConfigureAwait(false);
        await target.FlushAsync(cancellationToken).ConfigureAwait(false);
        BackupFormat.Complete(info, checksum, _items);
    }

    private static async Task ProduceAsync(ISnapshot view, ViewHold? hold, PipeWriter pipe, CancellationToken stop)
    {
        try
        {
            using IDisposable? owned = hold is null ? null : (IDisposable)view;
            await view.WriteAsync(pipe, stop).ConfigureAwait(false);
            await pipe.CompleteAsync().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            // The pipe passes the error to the caller of the backup.
            await pipe.CompleteAsync(error).ConfigureAwait(false);
        }
    }

    private void Start(BackupFrame kind)
    {
        _frame.Clear();
        _frame.Take(BackupFormat.FrameHeadBytes)[0] = (byte)kind;
    }

    private ValueTask SealAsync()
    {
        int length = _frame.Length - BackupFormat.FrameHeadBytes;
        BinaryPrimitives.WriteInt32LittleEndian(_frame.Open(1, sizeof(int)), length);
        uint checksum = Crc32C.Compute(_frame.Written);
        BinaryPrimitives.WriteUInt32LittleEndian(_frame.Take(sizeof(uint)), checksum);
        return WriteAsync();
    }

    private ValueTask WriteAsync()
    {
        _hash.AppendData(_frame.Written);
        info.Bytes += _frame.Length;
        return target.WriteAsync(_frame.Memory, cancellationToken);
    }
}

/// <summary>A disposable view that keeps memory which its owner may need.</summary>
/// <param name="IsInTheWay">Any thread: whether the owner needs it now.</param>
/// <param name="Directory">Takes the rest of the view then. Null if the engine has no disk.</param>
internal sealed record ViewHold(Func<bool> IsInTheWay, string? Directory);
