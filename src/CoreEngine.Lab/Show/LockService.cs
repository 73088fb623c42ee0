using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Cli.Show;

/// <summary>One lock with a lease, as a state machine: the only clock is the entries' timestamps.</summary>
/// <remarks>A command is <c>u32 client | u32 lease in ms</c>, little endian; 0 ms releases the lock.</remarks>
internal sealed class LockService : IStateMachine
{
    private readonly Dictionary<ulong, bool> _decisions = [];
    private uint _holder;
    private long _expiresMs;

    /// <inheritdoc/>
    public bool InlineSafe => true;

    /// <inheritdoc/>
    public ulong StateDigest { get; private set; }

    /// <summary>Encodes a request for the lock.</summary>
    internal static byte[] Acquire(uint client, uint leaseMs)
    {
        byte[] command = new byte[8];
        BinaryPrimitives.WriteUInt32LittleEndian(command, client);
        BinaryPrimitives.WriteUInt32LittleEndian(command.AsSpan(4), leaseMs);
        return command;
    }

    /// <summary>Whether the request at an index was granted. The index is its fencing token.</summary>
    internal bool IsGranted(ulong index) => _decisions[index];

    /// <inheritdoc/>
    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            uint client = BinaryPrimitives.ReadUInt32LittleEndian(entry.Command);
            uint leaseMs = BinaryPrimitives.ReadUInt32LittleEndian(entry.Command[4..]);
            long nowMs = (long)(entry.Stamp >> 16);
            bool isFree = _holder == 0 || _holder == client || nowMs >= _expiresMs;
            Invariant.Holds(client != 0);
            if (isFree)
            {
                _holder = leaseMs == 0 ? 0 : client;
                _expiresMs = nowMs + leaseMs;
            }

            _decisions.Add(entry.Index, isFree);
            StateDigest = unchecked((StateDigest * 31) + entry.Index + client + (isFree ? 1UL << 40 : 0));
        }
    }

    /// <inheritdoc/>
    /// <remarks><c>u64 count | u64 holder | u64 expires in ms | u64 digest</c>, then <c>u64 index | u64 granted</c>
    /// for each request.</remarks>
    public ISnapshot Capture()
    {
        var writer = new ArrayBufferWriter<byte>();
        Array.ForEach([(ulong)_decisions.Count, _holder, (ulong)_expiresMs, StateDigest], writer.WriteUInt64);
        foreach ((ulong index, bool isGranted) in _decisions)
        {
            writer.WriteUInt64(index);
            writer.WriteUInt64(isGranted ? 1UL : 0);
        }

        return new BytesSnapshot(writer.WrittenMemory);
    }

    /// <inheritdoc/>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        ReadOnlyMemory<byte> bytes = await BytesSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false);
        var fields = new WireReader(bytes.Span);
        (ulong count, ulong holder, ulong expiresMs) = (fields.ReadUInt64(), fields.ReadUInt64(), fields.ReadUInt64());
        StateDigest = fields.ReadUInt64();
        _decisions.Clear();
        for (ulong i = 0; i < count && !fields.HasFailed; i++)
        {
            _decisions[fields.ReadUInt64()] = fields.ReadUInt64() != 0;
        }

        (_holder, _expiresMs) = !fields.HasFailed && holder <= uint.MaxValue && expiresMs <= long.MaxValue
            ? ((uint)holder, (long)expiresMs)
            : throw new InvalidDataException("the lock's snapshot is truncated or malformed");
    }
}

/// <summary>An external resource that lock holders change: an account's balance.</summary>
internal sealed class LockedAccount(bool isFenced, int balance)
{
    /// <summary>The highest fencing token seen. It never decreases.</summary>
    internal ulong Fence { get; private set; }

    internal int Balance { get; private set; } = balance;

    internal int Refused { get; private set; }

    /// <summary>Writes a balance that the caller computed from what it read before.</summary>
    /// <param name="fence">The fencing token: the log index of the caller's grant.</param>
    /// <returns>False when a newer grant was seen already.</returns>
    internal bool TryWrite(ulong fence, int written)
    {
        if (isFenced && fence < Fence)
        {
            Refused++;
            return false;
        }

        Fence = ulong.Max(Fence, fence);
        Balance = written;
        return true;
    }
}
