using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Tests.Storage;

/// <summary>Applies a seeded log of every command, with moves and restores, and hashes all digests and replies.
/// </summary>
/// <remarks>It also compiles against release 0.2.0, which is how the expected hashes were made.</remarks>
internal sealed class RecordedLog(int seed, int keys, StoreLimits limits) : IKeyOwnership
{
    private const ulong Millisecond = 1UL << 16;
    private const int Steps = 24_000;

    private readonly Random _random = new(seed);
    private readonly GroupStore _store = new(limits);
    private readonly List<StoreRequest> _sent = [];
    private readonly ArrayBufferWriter<byte> _reply = new();
    private ulong _stamp = 1_000_000_000 * Millisecond;
    private StableHash _digests;
    private StableHash _replies;

    public bool Owns(StoreKey key) => key != "7";

    public bool Owns(KeyRange range) => !range.Contains((StoreKey)"7");

    internal async Task<string> ReplayAsync()
    {
        for (int step = 1; step <= Steps; step++)
        {
            _stamp += 1 + ((ulong)(step % 9000 == 0 ? 590_000 : _random.Next(3) * 10) * Millisecond);
            StoreRequest request = Next(deletes: step / 4000 % 3 == 2);
            _sent.Add(request);
            ReadOnlyMemory<byte> command = request.Encode(_random.Next(50) == 0 ? _stamp + (9 * Millisecond) : 0);
            Record(_store.Apply(command.Span, new(3, 2, (ulong)step), _stamp, this, _reply));
            StoreRequest read =
                new(StoreOperation.Read) { Range = KeyRange.Of(Key()), Timestamp = HybridTime.Latest, Limit = 1 };
            Record(_store.Query(read.Encode().Span, this, _reply));
            if (step % 700 == 0)
            {
                MoveOutAndBack();
            }

            if (step % 5000 == 0)
            {
                using var bytes = new MemoryStream();
                await _store.Capture().WriteAsync(PipeWriter.Create(bytes), default);
                await _store.RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(bytes.ToArray())), default);
            }
        }

        return $"{_digests.Value:X16} {_replies.Value:X16}";
    }

    /// <summary>Which of several locks a reply names is not specified.</summary>
    private void Record(bool isOwned)
    {
        bool isLocked = isOwned && _reply.WrittenSpan[0] == (byte)StoreStatus.Locked;
        _replies = _replies.Add(isLocked ? _reply.WrittenSpan[..1] : _reply.WrittenSpan);
        _digests = _digests.Add(_store.Digest).Add((ulong)_store.LiveBytes);
        _reply.ResetWrittenCount();
    }

    private StoreKey Key() => $"{_random.Next(keys)}";

    private KeyWrite Write(StoreKey key, bool deletes) =>
        new(key, _random.Next(10) < (deletes ? 10 : 1) ? null : [.. Enumerable.Repeat((byte)9, _random.Next(20))]);

    private StoreRequest Next(bool deletes)
    {
        // Few timestamps and nonces, so that the anchor often decides the order. Some IDs are expired or ahead.
        long age = _random.Next(40) switch { 0 => 700_000, 1 => 20_000, 2 => -600, 3 => -400, _ => 0 };
        ulong made = (ulong)(((long)(_stamp / Millisecond) / 50 * 50) - age) * Millisecond;
        var owner = new LockOwner(new RequestId(Key(), made, (ulong)_random.Next(2)), 1);
        StoreRequest commit = new(StoreOperation.Commit) { Owner = owner, Writes = [Write(owner.Id.Anchor, deletes)] };
        StoreRequest earlier = _sent.Count == 0 ? commit : _sent[^_random.Next(1, int.Min(_sent.Count, 30) + 1)];
        RangeCheck check = new(KeyRange.WithPrefix(Key()), _stamp - ((ulong)_random.Next(40_000) * Millisecond));
        return _random.Next(40) switch
        {
            0 or 1 => earlier,
            2 => commit with { Checks = [check], Writes = [.. new int[9].Select(_ => Write(Key(), deletes))] },
            3 => commit with { Prepares = [new(1, 2, 3)], Range = check.Range },
            4 => commit with { Operation = StoreOperation.Prepare, Checks = [check] },
            5 or 6 when _store.State.Locks.In(KeyRange.All).FirstOrDefault() is { } held => new(StoreOperation.Resolve)
            {
                Owner = held.Owner,
                Range = held.Range,
                Timestamp = _random.Next(2) == 0 ? 0 : _store.State.Clock,
            },
            7 => earlier with { Operation = StoreOperation.Commit },
            8 => new(StoreOperation.Abort) { Owner = _random.Next(2) == 0 ? owner : earlier.Owner },
            9 or 10 or 11 => new(StoreOperation.Finish) { Owner = earlier.Owner },
            12 => new(StoreOperation.Advance) { Writes = [.. Enumerable.Repeat(new KeyWrite(default, null), 40)] },
            13 => new(StoreOperation.Pin) { Owner = owner, Range = new("1", "2"), Timestamp = _stamp, Limit = 45_000 },
            _ => commit,
        };
    }

    private void MoveOutAndBack()
    {
        var range = new KeyRange(Key(), null);
        range = range with { End = _store.FindSliceEnd(range, _random.Next(40_000)) };
        List<ReadOnlyMemory<byte>> chunks = [];
        for (byte[]? cursor = []; cursor is not null;)
        {
            (ReadOnlyMemory<byte> chunk, cursor) = _store.Export(range, cursor, 2000)!.Value;
            chunks.Add(chunk);
        }

        while (!_store.Drop(range))
        {
            Record(false);
        }

        Record(false);
        foreach (ReadOnlyMemory<byte> chunk in _random.Next(4) == 0 ? [] : chunks)
        {
            _digests = _digests.Add(_store.Import(chunk.Span) ? 1UL : 0);
        }
    }
}
