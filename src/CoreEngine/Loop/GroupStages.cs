using System;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO.Transport;

namespace CoreEngine.Loop;

/// <summary>A group's stages, in the order of their calls. A mutable value: keep it in one field.</summary>
internal struct GroupStages(ImmutableArray<IGroupStage> stages)
{
    private ImmutableArray<IGroupStage> _all = stages;

    internal readonly ImmutableArray<IGroupStage> All => _all;

    internal readonly long Deadline
    {
        get
        {
            long deadline = long.MaxValue;
            foreach (IGroupStage stage in _all)
            {
                deadline = long.Min(deadline, stage.Deadline);
            }

            return deadline;
        }
    }

    /// <summary>Any thread. Null if the group has no such stage, or is still being assembled.</summary>
    internal readonly T? Find<T>()
        where T : class, IGroupStage
    {
        foreach (IGroupStage stage in _all.AsSpan())
        {
            if (stage is T found)
            {
                return found;
            }
        }

        return null;
    }

    /// <summary>Any thread: adds a stage on its first use.</summary>
    internal T GetOrAdd<T>(Func<T> create)
        where T : class, IGroupStage
    {
        _ = ImmutableInterlocked.Update(ref _all, all => all.Any(static it => it is T) ? all : all.Add(create()));
        return Find<T>()!;
    }

    internal readonly bool TryReceive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        foreach (IGroupStage stage in _all)
        {
            if (stage.TryReceive(header, body))
            {
                return true;
            }
        }

        return false;
    }
}
