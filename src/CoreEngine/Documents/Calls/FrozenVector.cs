using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>An immutable version vector that can usually be taken without allocating: a shared older copy, and the dots
/// of the few actors that have advanced since.</summary>
internal readonly struct FrozenVector
{
    private const int NewerMax = 6;

    /// <summary>A <see cref="VersionVector"/>, or an array of dots for a parsed or joined token. A vector is dense, so
    /// a few untrusted bytes that name a high actor ID would take 512 KiB.</summary>
    private readonly object? _older;

    /// <summary>Unused elements are 0.</summary>
    private readonly Dots _newer;

    /// <param name="vector">Must never change again.</param>
    internal FrozenVector(VersionVector vector) => _older = vector;

    /// <param name="dots">Must never change again.</param>
    internal FrozenVector(Dot[] dots) => _older = dots;

    private FrozenVector(VersionVector older, in Dots newer) => (_older, _newer) = (older, newer);

    /// <summary>Freezes a vector that is not changing during the call.</summary>
    /// <param name="shared">The copy to build on, replaced if it is too old. Threads may race for it.</param>
    internal static FrozenVector Of(VersionVector current, ref VersionVector? shared)
    {
        VersionVector? older = Volatile.Read(ref shared);
        if (older is not null && TryDiff(older, current, out Dots newer))
        {
            return new FrozenVector(older, newer);
        }

        older = new VersionVector(current);
        Volatile.Write(ref shared, older);
        return new FrozenVector(older);
    }

    internal bool IsCoveredBy(VersionVector vector)
    {
        bool isCovered = _older is not VersionVector older || vector.Includes(older);
        foreach (Dot dot in _older as Dot[] ?? [])
        {
            isCovered &= vector.Covers(dot.Value);
        }

        foreach (ulong dot in _newer)
        {
            isCovered &= dot == 0 || vector.Covers(dot);
        }

        return isCovered;
    }

    /// <summary>Adds the dots in no order. An actor can have two.</summary>
    internal void AddTo(List<Dot> dots)
    {
        dots.AddRange(_older as Dot[] ?? []);
        ReadOnlySpan<ulong> sequences = _older is VersionVector older ? older.Sequences : [];
        for (int actor = 0; actor < sequences.Length; actor++)
        {
            if (sequences[actor] != 0)
            {
                dots.Add(new Dot(actor, sequences[actor]));
            }
        }

        foreach (ulong dot in _newer)
        {
            if (dot != 0)
            {
                dots.Add(new Dot(dot));
            }
        }
    }

    private static bool TryDiff(VersionVector older, VersionVector current, out Dots newer)
    {
        newer = default;
        ReadOnlySpan<ulong> sequences = current.Sequences;
        for (int actor = 0, count = 0; actor < sequences.Length; actor++)
        {
            if (sequences[actor] != older[actor])
            {
                if (count == NewerMax || sequences[actor] < older[actor])
                {
                    return false;
                }

                newer[count++] = new Dot(actor, sequences[actor]).Value;
            }
        }

        return older.Length <= sequences.Length;
    }

    [InlineArray(NewerMax)]
    private struct Dots
    {
        private ulong _element;
    }
}
