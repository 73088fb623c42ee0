using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>Calls that run the simulation until they complete.</summary>
internal static class Calls
{
    internal static T Complete<T>(this Script script, Task<T> call, int withinSeconds = 30)
    {
        script.Until(() => call.IsCompleted, "the call completes", withinSeconds * Script.Second);
        return call.Result;
    }

    /// <summary>Opens a session with a timeout of five seconds.</summary>
    internal static ulong OpenSession(this Script script, uint replica)
    {
        Receipt opened = script.Complete(SimulatedSessions.ControlAsync(script[replica], SessionControl.Open, 0, 5000));
        Assert.Equal(Outcome.Committed, opened.Outcome);
        return opened.Coordinate.Index;
    }

    internal static Receipt ProposeWithKey(this Script script, uint replica, ulong key, int retentionSeconds)
    {
        script[replica].Wake();
        var name = new IdempotencyKey(0, key, TimeSpan.FromSeconds(retentionSeconds));
        World world = script.World;
        return script.Complete(script[replica].Group.ProposeAsync(world.BytesOf(world.NextValue()), name).AsTask());
    }
}
