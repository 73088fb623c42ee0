namespace CoreEngine.Telemetry;

/// <summary>A sampling probability that selects every call under light load, and a few dozen calls per interval under
/// heavy load.</summary>
/// <remarks>Any thread may call <see cref="Selects"/>. The other members need the owner's lock.</remarks>
internal sealed class AdaptiveRate
{
    private const int SamplesMax = 64;
    private const uint MaskMax = 0xFFFF;

    /// <summary>One call in <c>_mask + 1</c> is selected.</summary>
    private volatile uint _mask;

    /// <summary>How many calls of this interval the current probability would have selected.</summary>
    private int _selected;

    internal bool IsReduced => _mask != 0;

    internal bool Selects(ulong random) => (random & _mask) == 0;

    internal void CountSelected()
    {
        if (++_selected == SamplesMax)
        {
            _selected /= 2;
            _mask = ((_mask << 1) | 1) & MaskMax;
        }
    }

    internal void EndInterval()
    {
        for (; _mask != 0 && _selected < SamplesMax / 4; _selected *= 2)
        {
            _mask >>= 1;
        }

        _selected = 0;
    }
}
