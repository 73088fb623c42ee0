using System;
using System.IO;
using System.Linq;
using System.Reflection;
using CoreEngine.Simulation.Efficiency;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>Goal: the hardware's bound knows nothing of the engine, and all that a limit adds to it is documented.
/// </summary>
public sealed class AllowanceTests
{
    [Fact]
    public void TheHardwaresBound_IsOneRoundTripAndOneFsync_AndTheRateOfTheDisk()
    {
        var conditions = new Conditions { RoundTripsMs = [10], JitterPercent = 0, FsyncsMs = [50], Groups = 3 };
        var physics = new Physics(conditions, new Load(1), leader: 1, Allowances.Granted);

        Assert.Equal(0.060, physics.Hardware.LoneSeconds, precision: 4);
        Assert.Equal(0.110, physics.LoneSeconds, precision: 4);
        Assert.Equal(1e9, physics.Hardware.DiskRate(1));
        Assert.InRange(physics.DiskRate(1), 1e7, 1.1e7);
    }

    [Fact]
    public void TheManual_ListsEveryAllowance()
    {
        const BindingFlags All = BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance;
        string page = File.ReadAllText(Path.Combine(SourceTree.Root, "docs/internals/benchmarking.md"));
        MemberInfo[] allowances = [.. typeof(Allowances).GetMembers(All)
            .Where(static it => it is FieldInfo { IsLiteral: true } or PropertyInfo { CanWrite: true })];

        Assert.NotEmpty(allowances);
        Assert.All(allowances, it => Assert.Contains($"`{it.Name}`", page, StringComparison.Ordinal));
    }
}
