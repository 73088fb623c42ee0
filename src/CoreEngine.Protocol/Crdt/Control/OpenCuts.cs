using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>Finds the closed events of a document: no event concurrent with them can still arrive anywhere.</summary>
/// <remarks>
/// An older cut C closes when the current cut covers what every member had written when it reported for C. Proof:
/// 1. Let x be in C. Each member had x when it reported, so its later events follow x. (An actor that is assigned later
/// starts only once it has the cut of that time.)
/// 2. So an event that does not follow x was written before some report for C. Its sequence is at most the reported one
/// for a live actor, the final one for a retired actor, and the last at C for the control group.
/// 3. The current cut covers all of these, so every member already has them.
/// The current cut closes itself if every member had everything that any had written.
/// </remarks>
internal sealed class OpenCuts
{
    /// <summary>
    /// The limit on waiting cuts. Beyond it a new cut replaces the newest, since the oldest closes first.
    /// </summary>
    internal const int Max = 8;

    /// <summary>The cuts that are not closed yet, oldest first. Each covers the one before it.</summary>
    private readonly List<OpenCut> _cuts = [];

    /// <summary>A cut, and each actor's last sequence when it reported; 0 if it was retired or had no report.</summary>
    private readonly record struct OpenCut(ulong[] Vector, ulong[] Written);

    internal void Add(ulong[] vector, ulong[] written)
    {
        if (_cuts.Count == Max)
        {
            _cuts.RemoveAt(Max - 1);
        }

        _cuts.Add(new OpenCut(vector, written));
    }

    /// <summary>Returns the newest cut that the current one closes, or null. Removes it and all older cuts.</summary>
    /// <param name="present">The current cut's vector.</param>
    /// <param name="actors">Retired actors are skipped: the caller has checked their final sequences.</param>
    internal ulong[]? Close(ReadOnlySpan<ulong> present, ControlActors actors)
    {
        for (int i = _cuts.Count - 1; i >= 0; i--)
        {
            if (Closes(present, _cuts[i].Written, actors))
            {
                ulong[] closed = _cuts[i].Vector;
                _cuts.RemoveRange(0, i + 1);
                return closed;
            }
        }

        return null;
    }

    internal void Write(ByteBuffer target)
    {
        target.Varint((ulong)_cuts.Count);
        foreach (OpenCut cut in _cuts)
        {
            Vectors.Write(target, cut.Vector);
            Vectors.Write(target, cut.Written);
        }
    }

    internal void Read(ref ControlReader reader, int actorsMax)
    {
        for (ulong left = reader.Next(Max); left > 0 && reader.IsValid; left--)
        {
            _cuts.Add(new OpenCut(
                reader.NextVector(actorsMax), reader.NextVector(actorsMax)));
        }
    }

    private static bool Closes(ReadOnlySpan<ulong> present, ReadOnlySpan<ulong> written, ControlActors actors)
    {
        for (int actor = 0; actor < written.Length; actor++)
        {
            bool isLive = actor == 0 || actors[actor].Reason == RetireReason.None;
            if (isLive && Vectors.At(present, actor) < written[actor])
            {
                return false;
            }
        }

        return true;
    }
}
