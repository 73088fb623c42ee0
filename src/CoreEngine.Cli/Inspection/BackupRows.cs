using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.Backup;

namespace CoreEngine.Cli.Inspection;

/// <summary>Reads a group's rows from a backup, in one pass that also verifies all of it.</summary>
internal static class BackupRows
{
    /// <param name="onlyCommitted">Leaves out the entries of a group that was not open, because a backup does not say
    /// which of them were committed.</param>
    /// <exception cref="BackupException">The stream is not exactly one intact backup.</exception>
    /// <exception cref="System.FormatException">It has no such group.</exception>
    internal static async Task<(RowReplay Replay, string Source)> ReadAsync(
        Stream backup, RowRequest request, bool onlyCommitted)
    {
        (RowReplay replay, Queue<byte[]> entries, ItemHeader? found) = (new(), [], null);
        var reader = new BackupReader(backup, null, default)
        {
            OnChunk = (item, section, raw) =>
            {
                if (IsWanted(item))
                {
                    replay.AddChunk(section, raw);
                }
            },
            OnEntry = (item, record) =>
            {
                if (IsWanted(item) && !onlyCommitted)
                {
                    entries.Enqueue(record.ToArray());
                }
            },
        };
        BackupSummary summary = await reader.ReadAsync();
        ItemHeader group = found ?? reader.Items.Find(IsWanted) ?? throw request.UnknownGroup(
            summary.Items.Where(static it => !it.IsDocument).Select(static it => it.Name));
        replay.Committed = group.Index;
        await replay.EndSnapshotAsync(group.Index);
        while (entries.TryDequeue(out byte[]? record))
        {
            replay.Apply(record);
        }

        string source = $"the backup that replica {summary.Replica} took at {summary.CreatedAt:u}";
        return (replay, group.IsBehind ? $"{source}, before it had replayed its log" : source);

        bool IsWanted(ItemHeader item) => item.Name == request.Group && ReferenceEquals(found ??= item, item);
    }
}
