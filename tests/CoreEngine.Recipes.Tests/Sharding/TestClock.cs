using System;
using System.Threading;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>One process's view of virtual time. Its timers never fire once the process is dead.</summary>
internal sealed class TestClock(TimeProvider time) : TimeProvider
{
    internal bool IsAlive { get; set; } = true;

    /// <summary>The error of the wall clock.</summary>
    internal TimeSpan Offset { get; set; }

    public override long TimestampFrequency => time.TimestampFrequency;

    public override long GetTimestamp() => time.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => time.GetUtcNow() + Offset;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        return time.CreateTimer(Fire, state, dueTime, period);

        void Fire(object? argument)
        {
            if (IsAlive)
            {
                callback(argument);
            }
        }
    }
}
