using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Allocates cursor slots and routes completions to them.</summary>
internal sealed partial class SegmentedLog
{
    /// <summary>The limit on open cursors; one more is reserved for relocation.</summary>
    internal const int CursorsMax = 16;

    /// <summary>Indexed by slot; null if free. A closed cursor keeps its slot until its I/O completes.</summary>
    private readonly LogCursor?[] _cursors;

    /// <summary>Opens a cursor, which holds its buffers until it is closed. Null if no slot is free.</summary>
    internal LogCursor? TryOpenCursor(bool isForRelocation = false)
    {
        Invariant.Holds(!_isClosed);
        for (int i = 0; i < (isForRelocation ? CursorsMax + 1 : CursorsMax); i++)
        {
            if (_cursors[i] is null)
            {
                var cursor = new LogCursor(this, i);
                _cursors[i] = cursor;
                return cursor;
            }
        }

        return null;
    }

    /// <summary>Frees the slot of a closed cursor that has nothing in flight.</summary>
    internal void Forget(int slot) => _cursors[slot] = null;

    private void OnCursor(ulong value, int result)
    {
        LogCursor? cursor = _cursors[value & 0xFF];
        Invariant.Holds(cursor is not null);
        cursor.OnEvent((int)(value >> 8), result);
    }
}
