using System;
using System.Collections.Generic;
using System.IO;

namespace CoreEngine.Cli.Traces;

/// <summary>Replays an editing trace through <see cref="SharedText"/>.</summary>
internal static class TraceReplay
{
    /// <summary>No agent has this editor ID or the one below it.</summary>
    private const ulong Origin = ulong.MaxValue;

    /// <exception cref="InvalidDataException">An edit lies outside the text.</exception>
    internal static SharedText Run(EditingTrace trace)
    {
        if (trace.IsConcurrent)
        {
            return Merge(UpdatesOf(trace));
        }

        var text = new SharedText(1);
        text.Insert(0, trace.Start);
        foreach (TraceStep step in trace.Steps)
        {
            Edit(text, step);
        }

        return text;
    }

    /// <summary>Applies updates to an empty text, one by one.</summary>
    internal static SharedText Merge(IEnumerable<byte[]> updates)
    {
        var text = new SharedText(Origin - 1);
        foreach (byte[] update in updates)
        {
            Apply(text, update);
        }

        return text;
    }

    /// <summary>Makes each step of a concurrent trace on a text that has exactly the step's ancestors.</summary>
    /// <returns>An update with the initial content, then one for each step.</returns>
    internal static List<byte[]> UpdatesOf(EditingTrace trace)
    {
        var origin = new SharedText(Origin);
        origin.Insert(0, trace.Start);
        List<byte[]> updates = [origin.TakeUpdate()];
        var agents = new Dictionary<int, Replica>();
        for (int index = 0; index < trace.Steps.Count; index++)
        {
            TraceStep step = trace.Steps[index];
            Replica? replica = agents.GetValueOrDefault(step.Agent);
            if (replica is null || trace.Steps[replica.Head].Sequence + 1 != step.Sequence
                || !replica.TryAdvance(trace, step, updates))
            {
                // The agent is new, or is concurrent with its own last step.
                agents[step.Agent] = replica = new Replica(((ulong)step.Agent << 32) | (uint)step.Sequence);
                Apply(replica.Text, updates[0]);
                _ = replica.TryAdvance(trace, step, updates);
            }

            Edit(replica.Text, step);
            updates.Add(replica.Text.TakeUpdate());
            replica.Head = index;
        }

        return updates;
    }

    private static void Edit(SharedText text, TraceStep step)
    {
        foreach ((int position, int deleted, string inserted) in step.Patches)
        {
            try
            {
                text.Replace(position, deleted, inserted, TextUnit.CodePoint);
            }
            catch (ArgumentException error)
            {
                throw new InvalidDataException($"txns[{step.Transaction}]: {error.Message}", error);
            }
        }
    }

    private static void Apply(SharedText text, byte[] update)
    {
        if (text.Apply(update) is not TextApplyResult.Applied and var result)
        {
            throw new InvalidOperationException($"An update of the trace was not applied: {result}");
        }
    }

    private sealed class Replica(ulong editor)
    {
        private readonly HashSet<int> _applied = [];

        internal SharedText Text { get; } = new(editor);

        /// <summary>Its own last step, which follows everything that it has; -1 at first.</summary>
        internal int Head { get; set; } = -1;

        /// <summary>Applies a step's missing ancestors.</summary>
        /// <returns>False if it has a step that is not an ancestor. The replica is then unusable.</returns>
        internal bool TryAdvance(EditingTrace trace, TraceStep step, List<byte[]> updates)
        {
            (var missing, var open, bool isAncestor) = (new List<int>(), new Stack<int>(step.Parents), Head < 0);
            _ = _applied.Add(Head);
            while (open.TryPop(out int index))
            {
                isAncestor |= index == Head;
                if (_applied.Add(index))
                {
                    missing.Add(index);
                    Array.ForEach(trace.Steps[index].Parents, open.Push);
                }
            }

            missing.Sort();
            for (int i = 0; isAncestor && i < missing.Count; i++)
            {
                Apply(Text, updates[missing[i] + 1]);
            }

            return isAncestor;
        }
    }
}
