using System;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Faults;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>The monitor blames a faulty capture on its own snapshot alone.</summary>
public sealed class SnapshotMonitorTests
{
    [Theory]
    [InlineData(nameof(ApplicationMistake.CaptureThrows))]
    [InlineData(nameof(ApplicationMistake.HalfSnapshot))]
    public void AFaultyCaptureAtTheInstantThatPublishesTheSnapshotBeforeIt_IsNoViolation(string mistake)
    {
        using Script script = Script.Started(new() { Seed = 1, Snapshots = WorldOptions.NoSnapshots });
        SimulatedReplica replica = script[1];
        script.Commit(1);
        RequestSnapshot(ApplicationMistake.HalfSnapshot);
        script.World.RunFor(Script.Second / 10);
        Assert.Equal(0, replica.Runtime.Snapshots.Taken);

        // The next snapshot is requested, with a new entry to hold, while a slow disk writes this one.
        replica.Timing = new(WriteMinNs: 20 * Script.Millisecond, WriteMaxNs: 21 * Script.Millisecond);
        RequestSnapshot(null);
        script.Until(() => replica.Machine.LastSnapshotMistake is null, "the sound capture");
        script.Commit(1);
        RequestSnapshot(Enum.Parse<ApplicationMistake>(mistake));
        script.Until(() => replica.Runtime.Snapshots.Taken == 1, "the sound snapshot");

        Assert.Equal(mistake, $"{replica.Machine.LastSnapshotMistake}");
        Assert.Null(script.World.Violation);

        void RequestSnapshot(ApplicationMistake? next)
        {
            replica.Machine.NextSnapshotMistake = next;
            replica.Runtime.Snapshots.Request(new());
            replica.Nudge();
        }
    }
}
