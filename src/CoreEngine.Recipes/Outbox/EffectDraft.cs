using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Collects a running command's effects at the leader, and decides whether the outbox takes them.</summary>
/// <remarks>Only what came before a command counts, so a command that emits more than the limits is not refused for
/// ever. The backlog can thus exceed them by what one command emits.</remarks>
internal sealed class EffectDraft(TransactionalBacklog outbox) : IEffectDraft
{
    /// <summary>Keeps the largest backlog, with its delivered effects, within an array.</summary>
    private const int CommandBytesMax = 256 << 20;

    private readonly List<(string Key, long Bytes)> _emitted = [];

    /// <summary>The effects of earlier transactions that may not be applied yet, oldest first, and their sums.
    /// </summary>
    private readonly Queue<(ulong Basis, string Key, long Bytes)> _ahead = [];
    private readonly Dictionary<string, Load> _aheadByKey = [];
    private Load _aheadInAll;
    private ArrayBufferWriter<byte> _encoded = new();

    public byte[] Export() => [(byte)EffectsKind.Backlog, .. outbox.Backlog.ToBytes()];

    public void Begin()
    {
        _emitted.Clear();
        _encoded = _encoded.Capacity > Limits.EntryBytesMax ? new() : _encoded;
        _encoded.ResetWrittenCount();
        _encoded.WriteByte((byte)EffectsKind.Emitted);
    }

    public ReadOnlySpan<byte> Write(bool mayRefuse)
    {
        if (_emitted.Count == 0)
        {
            return default;
        }

        lock (outbox.Gate)
        {
            ForgetApplied();
            Refusal refusal = mayRefuse
                ? outbox.Backlog.Read(this, static (draft, pending) => draft.Check(pending))
                : default;
            return refusal.Code == RefusalCode.None
                ? _encoded.WrittenSpan
                : throw new CommandRefusedException(refusal, refusal.Statement);
        }
    }

    public void Keep(ulong basis)
    {
        foreach ((string key, long bytes) in _emitted)
        {
            _ahead.Enqueue((basis, key, bytes));
            Count(key, new(1, bytes));
        }
    }

    /// <exception cref="CommandRejectedException">The key is null, or the command has emitted too much.</exception>
    internal void Add(string? key, ReadOnlySpan<byte> payload)
    {
        (key is null ? OutboxRefusal.MissingKey : default).EnsureSuccess();
        key = Effect.WellFormed(key!);
        long bytes = (long)System.Text.Encoding.UTF8.GetByteCount(key) + payload.Length;
        if (_encoded.WrittenCount + bytes + ((long)_emitted.Count * Effect.OverheadBytes) > CommandBytesMax)
        {
            throw new CommandRejectedException(
                $"Outbox {OutboxRefusal.TooLarge}: one command can emit at most {CommandBytesMax >> 20} MiB. Emit the "
                + "effects in several commands, or in several runs of an alarm.");
        }

        _encoded.WriteString(key);
        _encoded.WriteBytes(payload);
        _emitted.Add((key, bytes));
    }

    private Refusal Check(PendingEffects pending)
    {
        OutboxLimits limits = outbox.Limits;
        Load all = _aheadInAll.Plus(new(pending.Count, pending.Bytes));
        if (!all.Fills(limits))
        {
            return limits.HasShare ? CheckKeys(pending, limits) : default;
        }

        // With the default limits, a key that holds half of a full backlog waits, and the others get its space.
        Load largest = default;
        foreach (KeyQueue queue in limits == OutboxLimits.Default ? pending.LargeKeys : [])
        {
            Load load = LoadOf(pending, queue.Head.Key);
            largest = new(long.Max(largest.Effects, load.Effects), long.Max(largest.Bytes, load.Bytes));
        }

        return new Load(all.Effects - largest.Effects, all.Bytes - largest.Bytes).Fills(limits)
            ? new(RefusalCode.OutboxFull, (ulong)all.Effects, (ulong)all.Bytes)
            : CheckKeys(pending, OutboxLimits.Overflow);
    }

    private Refusal CheckKeys(PendingEffects pending, OutboxLimits limits)
    {
        foreach ((string key, _) in _emitted)
        {
            (long effects, long bytes) = LoadOf(pending, key);
            if (limits.IsFull(effects, bytes))
            {
                return new(RefusalCode.OutboxKeyFull, (ulong)effects, (ulong)bytes);
            }
        }

        return default;
    }

    private Load LoadOf(PendingEffects pending, string key) => _aheadByKey.GetValueOrDefault(key)
        .Plus(pending.QueueOf(key) is { } queue ? new(queue.Count, queue.Bytes) : default);

    private void ForgetApplied()
    {
        while (_ahead.TryPeek(out (ulong Basis, string Key, long Bytes) oldest) && oldest.Basis < outbox.Applied)
        {
            Count(_ahead.Dequeue().Key, new(-1, -oldest.Bytes));
        }
    }

    private void Count(string key, Load change)
    {
        ref Load load = ref CollectionsMarshal.GetValueRefOrAddDefault(_aheadByKey, key, out _);
        (load, _aheadInAll) = (load.Plus(change), _aheadInAll.Plus(change));
        _ = load.Effects == 0 && _aheadByKey.Remove(key);
    }

    private readonly record struct Load(long Effects, long Bytes)
    {
        internal Load Plus(Load other) => new(Effects + other.Effects, Bytes + other.Bytes);

        internal bool Fills(OutboxLimits limits) => Effects >= limits.MaxEffects || Bytes >= limits.MaxBytes;
    }
}
