using System;
using System.Threading;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine.Documents;

/// <summary>A text as a read has left it.</summary>
internal sealed record DecodedText(byte[] Path, TextSequence Text, TextPosition Position);

/// <summary>Lets a read of a text continue from the previous one, as an editor's pull does. Thread-safe.</summary>
/// <remarks>It holds the texts weakly. They take no part of the memory budget, and they keep deleted content no longer
/// than the garbage of a read would.</remarks>
internal sealed class RecentTexts
{
    private const int Slots = 64;

    private readonly WeakReference<DecodedText>?[] _slots = new WeakReference<DecodedText>?[Slots];

    /// <summary>Removes a text, so that only the caller uses it. Null if it is gone, or another read has it.</summary>
    internal DecodedText? Take(byte[] path)
    {
        ref WeakReference<DecodedText>? slot = ref SlotOf(path);
        return Volatile.Read(ref slot) is { } held && held.TryGetTarget(out DecodedText? text)
            && text.Path.AsSpan().SequenceEqual(path) && Interlocked.CompareExchange(ref slot, null, held) == held
            ? text
            : null;
    }

    /// <summary>The caller must not use the text afterwards.</summary>
    internal void Put(DecodedText text) => Volatile.Write(ref SlotOf(text.Path), new(text));

    private ref WeakReference<DecodedText>? SlotOf(byte[] path) => ref _slots[StateHash.Of(path) % Slots];
}
