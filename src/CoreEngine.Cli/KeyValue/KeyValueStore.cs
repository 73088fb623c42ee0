using System;
using System.Buffers.Binary;
using System.Globalization;
using CoreEngine.Model;

namespace CoreEngine.Cli.KeyValue;

/// <summary>A store's limits. They decide which commands are refused, so all replicas must agree.</summary>
internal sealed record KeyValueStoreOptions
{
    /// <summary>Bytes that keys and values may be charged for, see <see cref="KeyValueStore.ChargedBytes"/>.</summary>
    internal long MemoryBytesMax { get; init; } = 1024L * 1024 * 1024;

    /// <summary>The table's initial capacity in keys. It grows as needed.</summary>
    internal int KeysExpected { get; init; } = 64 * 1024;
}

/// <summary>
/// The sample state machine: keys and values of bytes in memory, changed by the commands of the log only.
/// </summary>
/// <remarks>
/// Deterministic: replies, charges and digest are functions of the commands applied, in their order; not of the
/// memory's layout, so a replica that was rebuilt refuses the same commands as one that was not. Not thread-safe: one
/// apply at a time, queries in between. Overwriting allocates nothing once the state has stopped growing.
/// </remarks>
internal sealed class KeyValueStore(KeyValueStoreOptions options)
{
    /// <summary>Bytes charged per key beside its block: its share of the table.</summary>
    private const int SlotCharge = 48;

    /// <summary>Digits of a 64-bit decimal, sign included.</summary>
    internal const int DigitsMax = 20;

    /// <summary>More than a command can add, so that expired keys do not accumulate under load.</summary>
    private const int RemovalsPerCommand = 2;

    private readonly BlockArena _arena = new();
    private readonly KeyTable _table = new(options.KeysExpected);

    /// <summary>Keys stored, including expired ones that have not been freed yet.</summary>
    internal int Count => _table.Count;

    internal int LiveCount => Count - Deadlines.CountDue(NowMs);

    internal Deadlines Deadlines { get; } = new();

    internal ValueSizes Sizes { get; } = new();

    /// <summary>The log time of the latest command, in Unix milliseconds. Keys due by then count as absent.</summary>
    internal long NowMs { get; set; }

    /// <summary>
    /// Bytes that the state is charged for: each key's block, rounded up based only on its lengths, and its share of
    /// the table.
    /// </summary>
    internal long ChargedBytes { get; private set; }

    /// <summary>Bytes of memory held: about 1.5 x the charge and a few slabs at most, and the table.</summary>
    internal long HeldBytes => _arena.HeldBytes + _table.Bytes;

    /// <summary>
    /// A running digest of every command's effect and reply, in order: equal histories give equal digests, and replicas
    /// whose states diverge differ from then on. Not cryptographic.
    /// </summary>
    internal ulong Digest { get; private set; }

    /// <summary>The replicated limit on <see cref="ChargedBytes"/>.</summary>
    internal long BytesMax => options.MemoryBytesMax;

    /// <summary>The charge for a new key that takes this many bytes together with its value.</summary>
    internal static int ChargeOf(int bytes) => BlockArena.CapacityOf(0, bytes) + SlotCharge;

    /// <summary>Applies one command of the log.</summary>
    /// <param name="bytes">The command, see <see cref="KeyValueCommand"/>. Invalid bytes get an error reply.</param>
    /// <param name="reply">At least <see cref="KeyValueReply.CommandReplyBytesMax"/> bytes.</param>
    /// <returns>Bytes of the reply.</returns>
    internal int Apply(ReadOnlySpan<byte> bytes, Span<byte> reply)
    {
        KeyValueReply result = KeyValueCommand.TryRead(bytes, out KeyValueCommand command)
            ? Execute(in command)
            : KeyValueReply.Refuse(KeyValueError.BadCommand);
        Fold(((ulong)result.Type << 16) | ((ulong)result.Error << 8) | (byte)command.Operation);
        Fold(unchecked((ulong)result.Integer));
        Invariant.Holds(ChargedBytes <= options.MemoryBytesMax);
        return result.Write(reply);
    }

    /// <summary>A key's value. The bytes are valid until the next command is applied.</summary>
    internal bool TryGet(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        int slot = Find(key);
        value = slot < 0 ? default : ValueAt(slot);
        return slot >= 0;
    }

    /// <summary>A key's slot, or -1 if it is absent or due. Valid until the next command is applied.</summary>
    internal int Find(ReadOnlySpan<byte> key) => IsDue(key) ? -1 : _table.Find(KeyValueHash.Of(key), key, _arena);

    internal ReadOnlySpan<byte> ValueAt(int slot) => _arena.Value(_table.At(slot).Address, _table.At(slot).ValueLength);

    /// <inheritdoc cref="KeyTable.Prefetch"/>
    internal void Prefetch(ReadOnlySpan<ulong> hashes) => _table.Prefetch(hashes, _arena);

    internal bool HasRoom(long bytes) => ChargedBytes + bytes <= options.MemoryBytesMax;

    /// <summary>Sets a value and its deadline. The caller has checked <see cref="HasRoom"/>.</summary>
    internal void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long deadline)
    {
        ulong hash = KeyValueHash.Of(key);
        bool fits = TryWrite(hash, _table.Find(hash, key, _arena), key, value) && TrySetDeadline(key, deadline);
        Invariant.Holds(fits);
    }

    /// <returns>False if the key is not stored or the memory limit is reached.</returns>
    internal bool TrySetDeadline(ReadOnlySpan<byte> key, long deadline)
    {
        ulong hash = KeyValueHash.Of(key);
        bool grows = deadline != Deadlines.Never && Deadlines.Of(key) == Deadlines.Never;
        if (_table.Find(hash, key, _arena) < 0 || (grows && !HasRoom(Deadlines.ChargeOf(key.Length))))
        {
            return false;
        }

        ChargedBytes += Deadlines.Set(key, deadline);
        Fold(hash ^ unchecked((ulong)deadline));
        return true;
    }

    /// <summary>Frees the earliest expired keys, and returns how many.</summary>
    internal int RemoveDue(int limit)
    {
        int count = 0;
        for (; count < limit && Deadlines.NextMs <= NowMs; count++)
        {
            Remove(Deadlines.NextKey);
        }

        return count;
    }

    /// <summary>Captures a point-in-time view of the keys and values, and ends any earlier view.</summary>
    internal BlockView Capture() => _arena.Capture();

    /// <summary>Empties the store, before a restore.</summary>
    internal void Clear()
    {
        _arena.Clear();
        _table.Clear();
        Deadlines.Clear();
        Sizes.Clear();
        NowMs = 0;
        ChargedBytes = 0;
        Digest = 0;
    }

    /// <summary>Restores one key of a snapshot.</summary>
    /// <returns>False when it does not fit into the memory that the options allow, or is there already.</returns>
    internal bool TryRestore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        ulong hash = KeyValueHash.Of(key);
        return key.Length <= KeyValueCommand.KeyBytesMax
            && value.Length <= KeyValueCommand.ValueBytesMax
            && _table.Find(hash, key, _arena) < 0
            && TryWrite(hash, -1, key, value);
    }

    /// <summary>Completes a restore by setting the digest from the snapshot.</summary>
    internal void Restored(ulong digest) => Digest = digest;

    private KeyValueReply Execute(in KeyValueCommand command)
    {
        if (RemoveDue(RemovalsPerCommand) > 0 && IsDue(command.Key))
        {
            Remove(command.Key);
        }

        if (command.Operation > KeyValueOperation.IncrementBy)
        {
            return ExtendedOperations.Execute(this, command);
        }

        if (command.Operation == KeyValueOperation.Delete)
        {
            return Delete(command.Keys);
        }

        ulong hash = KeyValueHash.Of(command.Key);
        int slot = _table.Find(hash, command.Key, _arena);
        switch (command.Operation)
        {
            case KeyValueOperation.Set:
                return Set(hash, slot, in command);
            case KeyValueOperation.SetIfAbsent:
                return slot < 0 ? Set(hash, slot, in command) : KeyValueReply.Nil;
            case KeyValueOperation.SetIfPresent:
                return slot >= 0 ? Set(hash, slot, in command) : KeyValueReply.Nil;
            case KeyValueOperation.Increment:
                return Increment(hash, slot, command.Key, 1);
            case KeyValueOperation.IncrementBy:
                return Increment(hash, slot, command.Key, BinaryPrimitives.ReadInt64LittleEndian(command.Second));
            case KeyValueOperation.Append:
                return Append(hash, slot, in command);
            default:
                Invariant.Holds(command.Operation == KeyValueOperation.CompareAndSet);
                return CompareAndSet(hash, slot, in command);
        }
    }

    private KeyValueReply Set(ulong hash, int slot, in KeyValueCommand command)
    {
        if (!TryWrite(hash, slot, command.Key, command.Second))
        {
            return KeyValueReply.Refuse(KeyValueError.OutOfMemory);
        }

        ChargedBytes += Deadlines.Set(command.Key, Deadlines.Never);
        return KeyValueReply.Ok;
    }

    private KeyValueReply Delete(KeyValueParts keys)
    {
        int count = 0;
        while (keys.TryRead(out ReadOnlySpan<byte> key))
        {
            count += !IsDue(key) && Remove(key) ? 1 : 0;
        }

        return KeyValueReply.Number(count);
    }

    private bool IsDue(ReadOnlySpan<byte> key) => Deadlines.NextMs <= NowMs && Deadlines.Of(key) <= NowMs;

    private bool Remove(ReadOnlySpan<byte> key)
    {
        ulong hash = KeyValueHash.Of(key);
        int slot = _table.Find(hash, key, _arena);
        if (slot >= 0)
        {
            BlockAddress address = _table.At(slot).Address;
            ChargedBytes += Deadlines.Set(key, Deadlines.Never) - _arena.Capacity(address) - SlotCharge;
            _arena.Free(address);
            Sizes.Change(hash, _table.At(slot).ValueLength, 0);
            _table.Remove(slot);
            Fold(hash);
        }

        return slot >= 0;
    }

    private KeyValueReply Increment(ulong hash, int slot, ReadOnlySpan<byte> key, long amount)
    {
        Span<byte> digits = stackalloc byte[DigitsMax];
        long number = 0;
        if (slot >= 0 && !TryParse(ValueAt(slot), out number))
        {
            return KeyValueReply.Refuse(KeyValueError.NotAnInteger);
        }

        if (amount > 0 ? number > long.MaxValue - amount : number < long.MinValue - amount)
        {
            return KeyValueReply.Refuse(KeyValueError.Overflow);
        }

        number += amount;
        bool isWritten = number.TryFormat(digits, out int length, default, CultureInfo.InvariantCulture);
        Invariant.Holds(isWritten);
        return TryWrite(hash, slot, key, digits[..length])
            ? KeyValueReply.Number(number)
            : KeyValueReply.Refuse(KeyValueError.OutOfMemory);
    }

    /// <summary>Reads a decimal in its one canonical form: no sign but a minus, no leading zero, no space.</summary>
    internal static bool TryParse(ReadOnlySpan<byte> value, out long number)
    {
        Span<byte> digits = stackalloc byte[DigitsMax];
        number = 0;
        return value.Length <= DigitsMax &&
            long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number) &&
            number.TryFormat(digits, out int length, default, CultureInfo.InvariantCulture) &&
            digits[..length].SequenceEqual(value);
    }

    private KeyValueReply Append(ulong hash, int slot, in KeyValueCommand command)
    {
        ReadOnlySpan<byte> tail = command.Second;
        if (slot < 0)
        {
            return TryWrite(hash, slot, command.Key, tail)
                ? KeyValueReply.Number(tail.Length)
                : KeyValueReply.Refuse(KeyValueError.OutOfMemory);
        }

        int held = _table.At(slot).ValueLength;
        int length = held + tail.Length;
        if (length > KeyValueCommand.ValueBytesMax)
        {
            return KeyValueReply.Refuse(KeyValueError.ValueTooLarge);
        }

        if (!TryResize(hash, slot, command.Key, length, keepBytes: held))
        {
            return KeyValueReply.Refuse(KeyValueError.OutOfMemory);
        }

        tail.CopyTo(_arena.Rewrite(_table.At(slot).Address, length)[held..]);
        Fold(hash);
        Fold(KeyValueHash.Of(tail));
        Sweep(BlockArena.CapacityOf(command.Key.Length, length));
        return KeyValueReply.Number(length);
    }

    private KeyValueReply CompareAndSet(ulong hash, int slot, in KeyValueCommand command)
    {
        if (slot < 0 || !ValueAt(slot).SequenceEqual(command.Second))
        {
            return KeyValueReply.Number(0);
        }

        return TryWrite(hash, slot, command.Key, command.Third)
            ? KeyValueReply.Number(1)
            : KeyValueReply.Refuse(KeyValueError.OutOfMemory);
    }

    /// <summary>Sets a value. False, with nothing changed, when the bound on memory forbids it.</summary>
    private bool TryWrite(ulong hash, int slot, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        int capacity = BlockArena.CapacityOf(key.Length, value.Length);
        if (slot >= 0)
        {
            if (!TryResize(hash, slot, key, value.Length, keepBytes: 0))
            {
                return false;
            }

            value.CopyTo(_arena.Rewrite(_table.At(slot).Address, value.Length));
        }
        else
        {
            if (!TryCharge(capacity + SlotCharge))
            {
                return false;
            }

            BlockAddress address = _arena.Allocate(hash, key, value.Length);
            value.CopyTo(_arena.Rewrite(address, value.Length));
            _table.Insert(hash, address, value.Length);
            Sizes.Change(hash, 0, value.Length);
        }

        Fold(hash);
        Fold(KeyValueHash.Of(value));
        Sweep(capacity);
        return true;
    }

    /// <summary>
    /// Resizes an existing key's block for a new value length, reusing the block if its capacity matches.
    /// </summary>
    private bool TryResize(ulong hash, int slot, ReadOnlySpan<byte> key, int length, int keepBytes)
    {
        BlockAddress source = _table.At(slot).Address;
        int held = _arena.Capacity(source);
        int wanted = BlockArena.CapacityOf(key.Length, length);
        if (!TryCharge(wanted - held))
        {
            return false;
        }

        if (wanted != held)
        {
            BlockAddress target = _arena.Allocate(hash, key, length);
            _arena.Value(source, keepBytes).CopyTo(_arena.Rewrite(target, length));
            _arena.Free(source);
            _table.At(slot).Address = target;
        }

        Sizes.Change(hash, _table.At(slot).ValueLength, length);
        _table.At(slot).ValueLength = length;
        return true;
    }

    private bool TryCharge(int bytes)
    {
        if (bytes > 0 && ChargedBytes + bytes > options.MemoryBytesMax)
        {
            return false;
        }

        ChargedBytes += bytes;
        return true;
    }

    /// <summary>Moves blocks out of sparse slabs, a bounded part at a time.</summary>
    private void Sweep(int allocated)
    {
        int budget = allocated * BlockArena.SweepFactor;
        while (_arena.TryNextLive(ref budget, out LiveBlock block))
        {
            _table.Relocate(block.Hash, block.Address, _arena.Move(in block));
        }
    }

    private void Fold(ulong word) => Digest = KeyValueHash.Mix(Digest, word);
}
