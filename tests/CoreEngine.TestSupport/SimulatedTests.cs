using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Engines;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

namespace CoreEngine.TestSupport;

/// <summary>A test that runs on virtual time, from its class's constructor to its disposal.</summary>
[AttributeUsage(AttributeTargets.Method)]
[XunitTestCaseDiscoverer(typeof(SimulatedFactDiscoverer))]
public sealed class SimulatedFactAttribute : FactAttribute;

/// <inheritdoc cref="SimulatedFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
[XunitTestCaseDiscoverer(typeof(SimulatedTheoryDiscoverer))]
public sealed class SimulatedTheoryAttribute : TheoryAttribute;

/// <summary>A class that runs the simulated facts that it inherits in real time.</summary>
[AttributeUsage(AttributeTargets.Class)]
public sealed class RealTimeAttribute : Attribute;

public sealed class SimulatedFactDiscoverer : FactDiscoverer
{
    protected override IXunitTestCase CreateTestCase(
        ITestFrameworkDiscoveryOptions discoveryOptions, IXunitTestMethod testMethod, IFactAttribute factAttribute)
    {
        IXunitTestCase real = base.CreateTestCase(discoveryOptions, testMethod, factAttribute);
        return testMethod.TestClass.Class.IsDefined(typeof(RealTimeAttribute), inherit: true)
            ? real
            : new SimulatedTestCase((XunitTestCase)real);
    }
}

public sealed class SimulatedTheoryDiscoverer : TheoryDiscoverer
{
    protected override async ValueTask<IReadOnlyCollection<IXunitTestCase>> CreateTestCasesForDataRow(
        ITestFrameworkDiscoveryOptions discoveryOptions,
        IXunitTestMethod testMethod,
        ITheoryAttribute theoryAttribute,
        ITheoryDataRow dataRow,
        object?[] testMethodArguments,
        string? index) =>
    [
        .. from XunitTestCase real in await base.CreateTestCasesForDataRow(
               discoveryOptions, testMethod, theoryAttribute, dataRow, testMethodArguments, index)
           select new SimulatedTestCase(real),
    ];

    /// <summary>Called for rows that cannot be listed one by one, which would otherwise run in real time.</summary>
    protected override async ValueTask<IReadOnlyCollection<IXunitTestCase>> CreateTestCasesForTheory(
        ITestFrameworkDiscoveryOptions discoveryOptions,
        IXunitTestMethod testMethod,
        ITheoryAttribute theoryAttribute) =>
    [
        .. from it in await base.CreateTestCasesForTheory(discoveryOptions, testMethod, theoryAttribute)
           select new ExecutionErrorTestCase(
               testMethod, it.TestCaseDisplayName, it.UniqueID, null, null, "Simulated rows must be serializable."),
    ];
}

/// <summary>The seed follows from the test's name and from COREENGINE_TEST_SEED, so every run is the same.</summary>
public sealed class SimulatedTestCase : XunitTestCase, ISelfExecutingXunitTestCase
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(30);

    [Obsolete("For xunit's deserializer.")]
    public SimulatedTestCase()
    {
    }

    internal SimulatedTestCase(XunitTestCase real)
        : base(
            real.TestMethod,
            real.TestCaseDisplayName,
            real.UniqueID,
            real.Explicit,
            real.TestLabel,
            real.DisableParallelization,
            skipReason: real.SkipReason,
            traits: new(real.Traits) { ["Time"] = ["Virtual"] },
            testMethodArguments: real.TestMethodArguments)
    {
    }

    public async ValueTask<RunSummary> Run(
        ExplicitOption explicitOption,
        IMessageBus messageBus,
        object?[] constructorArguments,
        ExceptionAggregator aggregator,
        CancellationTokenSource cancellationTokenSource,
        ParallelMode parallelMode,
        ExecutionScheduler scheduler,
        FixtureMappingManager methodFixtureMappings)
    {
        string variant = Environment.GetEnvironmentVariable("COREENGINE_TEST_SEED") ?? "";
        var environment = new VirtualEnvironment(Crc32C.Compute(Encoding.UTF8.GetBytes(TestCaseDisplayName + variant)));
        RunSummary summary = default;

        // The runner keeps its state in the execution context, which a simulation does not inherit.
        ExecutionContext context = ExecutionContext.Capture()!;
        Task run = environment.RunAsync(
            async () =>
            {
                ExecutionContext.Restore(context);
                summary = await RunAsync(aggregator);
            },
            Limit);
        if (await Record.ExceptionAsync(() => run) is not { } error)
        {
            return summary;
        }

        // The run never reached its own report. With an error at hand, this one only reports that.
        ExceptionAggregator failed = aggregator.Clone();
        failed.Add(new InvalidOperationException($"The simulation failed at {environment.Elapsed}.", error));
        return await RunAsync(failed);

        ValueTask<RunSummary> RunAsync(ExceptionAggregator errors) => XunitRunnerHelper.RunXunitTestCase(
            this,
            messageBus,
            cancellationTokenSource,
            parallelMode,
            scheduler,
            errors,
            explicitOption,
            constructorArguments,
            methodFixtureMappings);
    }
}
