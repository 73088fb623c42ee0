using System;
using CoreEngine.Context;

namespace CoreEngine.Apply;

/// <summary>The stages that see every applied batch, in the order of their assembly.</summary>
internal readonly struct BatchStages(IGroupStage[] stages)
{
    internal ulong Limit
    {
        get
        {
            ulong limit = ulong.MaxValue;
            foreach (IGroupStage stage in stages)
            {
                limit = ulong.Min(limit, stage.ApplyLimit);
            }

            return limit;
        }
    }

    internal BatchStages With(IGroupStage stage) => new([.. stages, stage]);

    internal ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, bool arePlain, scoped ref int count)
    {
        for (int i = 0; i < stages.Length && !records.IsEmpty; i++)
        {
            records = stages[i].Take(records, arePlain, ref count);
        }

        return records;
    }

    internal void Executing() => Array.ForEach(stages, static stage => stage.Executing());

    internal void Executed(ulong last)
    {
        foreach (IGroupStage stage in stages)
        {
            stage.Executed(last);
        }
    }

    internal bool TryHandle(Exception error, ulong last) => Array.Exists(stages, it => it.TryHandle(error, last));

    internal void Applied() => Array.ForEach(stages, static stage => stage.Applied());
}
