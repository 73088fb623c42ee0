using System.Collections.Generic;

namespace CoreEngine.Snapshots;

/// <summary>The views of one group that backups are reading. Shard's thread only.</summary>
internal sealed class StateExports
{
    private readonly List<StateExport> _open = [];

    internal bool IsEmpty => _open.Count == 0;

    internal bool HoldsApply => _open.Exists(static export => export.HoldsApply);

    /// <summary>An export is in progress that allows no other view.</summary>
    internal bool IsTaken => _open.Exists(static export => export is { IsExclusive: true, IsOver: false });

    internal void Add(StateExport export) => _open.Add(export);

    internal void Cancel() => _open.ForEach(static export => export.Cancel());

    /// <returns>True while an export has the state machine.</returns>
    internal bool Step()
    {
        for (int i = 0; i < _open.Count; i++)
        {
            StateExport export = _open[i];
            if (export.IsOver)
            {
                export.Cancel();
                _open.RemoveAt(i--);
            }
            else if (export.Step())
            {
                return true;
            }
        }

        return false;
    }
}
