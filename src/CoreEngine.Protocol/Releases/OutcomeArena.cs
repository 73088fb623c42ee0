using System;

namespace CoreEngine.Protocol.Releases;

/// <summary>Reusable room for the outcomes in votes, so that a command allocates none.</summary>
internal sealed class OutcomeArena
{
    private const int LengthMax = 8 * CommandOutcome.Window;

    private CommandOutcome[] _block = [];
    private int _used;

    /// <summary>All room that was taken may now be overwritten.</summary>
    internal void Clear() => _used = 0;

    /// <summary>A full block stays with those who hold parts of it.</summary>
    internal Memory<CommandOutcome> Take(int count)
    {
        if (_used + count > _block.Length)
        {
            (_block, _used) = (new CommandOutcome[int.Max(count, int.Min(2 * _block.Length, LengthMax))], 0);
        }

        _used += count;
        return _block.AsMemory(_used - count, count);
    }
}
