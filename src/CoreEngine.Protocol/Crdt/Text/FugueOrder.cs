using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Decides where another editor's insertion belongs: FugueMax (Weidner and Kleppmann, 2023), in its
/// formulation as a scan between the two origins.</summary>
/// <remarks>Origins that no editor could have seen side by side are first replaced with valid ones, by rules that do
/// not depend on the order of arrival. Settled runs are walls: each gap between them is ordered on its own.</remarks>
internal sealed class FugueOrder(RunTree tree, EditorTable editors)
{
    /// <summary>By the ID and left origin of a run that passed concurrent insertions: the last character that it
    /// passed. A sibling that is inserted right before it passes them too, so its scan resumes there.</summary>
    private readonly Dictionary<(ulong Id, ulong Left), ulong> _passed = [];

    /// <summary>How many runs all scans have examined.</summary>
    internal long Scanned { get; private set; }

    /// <summary>Finds the gap for a run, and corrects its origins.</summary>
    internal RunSpot Place(ref TextRun run)
    {
        RunSpot left = tree.Find(run.Left);
        if (left.IsNone && run.Left != 0)
        {
            // The left origin was reset or collected: go before the right origin, or else to the end.
            RunSpot right = tree.Find(run.Right);
            run.Left = right.IsNone || right.Run.IsSettled ? tree.LastSettled : right.Run.LeftAt(right.Offset);
            left = tree.Find(run.Left);
        }

        RunSpot gap = left.IsNone ? tree.Start : tree.GapAfter(left);
        RunSpot next = gap.Following;
        if (next.IsNone || next.Run.IsSettled)
        {
            run.Right = 0;
            return gap;
        }

        return next.Run.Id == run.Right ? gap : Scan(ref run, gap);
    }

    /// <summary>Passes the concurrent insertions that come first.</summary>
    private RunSpot Scan(ref TextRun run, RunSpot gap)
    {
        gap = _passed.Remove((run.Right, run.Left), out ulong passed) ? tree.GapAfter(tree.Find(passed)) : gap;
        RunSpot left = tree.Find(run.Left);
        RunSpot right = tree.Find(run.Right);
        if (!IsRightOrigin(right, run.Left, left))
        {
            (run.Right, right) = (0, default);
        }

        // Whether the run stays before the ones being passed depends on a later one.
        bool isUndecided = false;
        for (RunSpot at = gap.Following; !at.IsNone && !at.Run.IsWall && at.Run.Id != run.Right; at = at.Next)
        {
            Scanned++;
            ref TextRun other = ref at.Run;
            if (other.Left != run.Left)
            {
                if (tree.Find(other.Left).CompareTo(left) < 0)
                {
                    break;
                }
            }
            else if (other.Right == run.Right && editors.Precedes(run.Id, other.Id))
            {
                break;
            }
            else
            {
                isUndecided = other.Right != 0 && (right.IsNone || tree.Find(other.Right).CompareTo(right) < 0);
            }

            (gap, passed) = isUndecided ? (gap, passed) : (new(at.Leaf, at.Index + 1), other.End - 1);
        }

        if (passed != 0)
        {
            _passed[(run.Id, run.Left)] = passed;
        }

        return gap;
    }

    /// <summary>A right origin has the same left origin, or follows all that descends from the left origin.</summary>
    private bool IsRightOrigin(RunSpot right, ulong leftId, RunSpot left) =>
        !right.IsNone && right.Offset == 0 && !right.Run.IsSettled
        && (right.Run.Left == leftId || (right.CompareTo(left) > 0 && tree.Find(right.Run.Left).CompareTo(left) < 0));
}
