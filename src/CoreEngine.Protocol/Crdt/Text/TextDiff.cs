using System.Collections.Generic;
using System.Text;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Finds the patches between two trees that share an editor table, by comparing character IDs.</summary>
internal static class TextDiff
{
    internal static void Compare(RunTree before, RunTree after, ICollection<TextPatch> patches)
    {
        var inserted = new StringBuilder();
        (RunSpot old, RunSpot now, int offset, int deleted) = (Visible(before.First), Visible(after.First), 0, 0);
        while (!old.IsNone || !now.IsNone)
        {
            if (!old.IsNone && !now.IsNone && old.Id == now.Id)
            {
                Emit();
                int count = int.Min(old.Remaining, now.Remaining);
                offset += after.ContentOf(now, count).Length;
                (old, now) = (Visible(old.Skip(count)), Visible(now.Skip(count)));
            }
            else if (!now.IsNone && Absent(before, old, now) is > 0 and int added)
            {
                _ = inserted.Append(after.ContentOf(now, added));
                now = Visible(now.Skip(added));
            }
            else
            {
                // If the characters have only moved, they are inserted again later.
                int count = Absent(after, now, old) is > 0 and int gone ? gone : 1;
                deleted += before.ContentOf(old, count).Length;
                old = Visible(old.Skip(count));
            }
        }

        Emit();

        void Emit()
        {
            if (deleted > 0 || inserted.Length > 0)
            {
                patches.Add(new(offset, deleted, inserted.ToString()));
                (offset, deleted) = (offset + inserted.Length, 0);
                _ = inserted.Clear();
            }
        }
    }

    /// <summary>How many characters of a run are not visible in the rest of the other tree.</summary>
    private static int Absent(RunTree other, RunSpot rest, RunSpot run)
    {
        if (rest.IsNone)
        {
            return run.Remaining;
        }

        RunSpot found = other.Find(run.Id, out int count);
        return found.IsNone || found.Run.IsDeleted ? int.Min(count, run.Remaining) : found.CompareTo(rest) < 0 ? 1 : 0;
    }

    private static RunSpot Visible(RunSpot spot)
    {
        while (!spot.IsNone && spot.Run.IsDeleted)
        {
            spot = spot.Next;
        }

        return spot;
    }
}
