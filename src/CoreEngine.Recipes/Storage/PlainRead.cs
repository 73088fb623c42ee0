using System;
using System.Buffers;
using System.Linq;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

/// <summary>A <see cref="StoreOperation.Read"/> of one key's latest value, answered in place.</summary>
/// <remarks>Its bytes and reply are those of <see cref="StoreRequest"/> and <see cref="StoreQueries"/>, to which it
/// leaves every case but success.</remarks>
internal static class PlainRead
{
    /// <summary>No clock, which a query ignores; no owner; and the timestamp <see cref="HybridTime.Latest"/>.</summary>
    private static readonly byte[] Head =
        [StoreWire.Version, (byte)StoreOperation.Read, .. new byte[19], .. Enumerable.Repeat<byte>(0x80, 8), 0x40];

    /// <summary>The range is a single key, the limit is 1, and there are no checks, writes or prepares.</summary>
    private static ReadOnlySpan<byte> Tail => [2, 1, 0, 0, 0];

    internal static void Encode(ArrayBufferWriter<byte> writer, StoreKey key)
    {
        writer.Write(Head);
        writer.WriteKey(key);
        writer.Write(Tail);
    }

    /// <returns>False if the bytes are any other request, or if anything is in the way. Nothing was written.</returns>
    internal static bool TryAnswer(
        StoreState state, ReadOnlySpan<byte> query, IKeyOwnership ownership, ulong clock, IBufferWriter<byte> reply)
    {
        var reader = new WireReader(query);
        reader.Expect(Head);
        ReadOnlySpan<byte> wanted = reader.ReadBytes(StoreLimits.KeyBytesMax);
        reader.Expect(Tail);
        if (!reader.IsComplete)
        {
            return false;
        }

        VersionChain? chain = state.Versions.Chains.Find(wanted);
        StoreKey key = chain?.Key ?? new StoreKey(wanted);
        (ulong validFrom, byte[]? value) = chain?.Latest ?? new KeyVersion(state.Versions.Horizon, null);
        if (!ownership.Owns(key) || state.Locks.Intents.Find(key) is not null)
        {
            return false;
        }

        reply.WriteByte((byte)StoreStatus.Ok);
        reply.WriteVarint(clock);
        reply.WriteVarint(state.Clock);
        reply.WriteVarint(validFrom);
        reply.WriteEntry(default);
        reply.WriteCount(value is null ? 0 : 1);
        if (value is not null)
        {
            reply.WriteKeyWrite(new KeyWrite(key, value));
        }

        // No next key, locks or decisions.
        reply.Write<byte>([0, 0, 0]);
        return true;
    }
}
