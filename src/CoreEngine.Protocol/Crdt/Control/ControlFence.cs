namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>The end of a retired actor in one document.</summary>
/// <remarks>
/// Once a member learns of the retirement, it accepts no more of the actor's events and reports what it has. When all
/// have reported, the highest sequence is final: some member can supply everything up to it, and none has accepted
/// more. The actor's replica reapplies any unreported changes under its next ID.
/// </remarks>
/// <param name="Index">The log index from which members accept no more events.</param>
/// <param name="Final">The last sequence that counts, once <paramref name="FinalIndex"/> is not 0.</param>
/// <param name="FinalIndex">The log index at which the end became final; 0 if it is not.</param>
/// <param name="Boots">The boots that count if two writers used the ID; null if unknown. Survives reopening.</param>
internal readonly record struct ControlFence(
    ushort Actor, ulong Index, ulong Final = 0, ulong FinalIndex = 0, ActorBoots? Boots = null)
{
    /// <summary>The last sequence of the actor in a report that counts towards this end.</summary>
    internal ulong CountedOf(in ControlReport report)
    {
        ulong counted = ulong.Min(Vectors.At(report.Applied, Actor), Final);
        return Boots is null || report.Boots is null ? counted : Boots.AgreedThrough(Actor, report.Boots, counted);
    }
}
