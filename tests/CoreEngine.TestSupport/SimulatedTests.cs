using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Engines;
using Xunit;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace CoreEngine.TestSupport;

/// <summary>A test that runs on virtual time, from its class's constructor to its disposal.</summary>
[AttributeUsage(AttributeTargets.Method)]
[XunitTestCaseDiscoverer("CoreEngine.TestSupport.SimulatedFactDiscoverer", "CoreEngine.TestSupport")]
public sealed class SimulatedFactAttribute : FactAttribute;

/// <inheritdoc cref="SimulatedFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
[XunitTestCaseDiscoverer("CoreEngine.TestSupport.SimulatedTheoryDiscoverer", "CoreEngine.TestSupport")]
public sealed class SimulatedTheoryAttribute : TheoryAttribute;

/// <summary>A class that runs the simulated facts that it inherits in real time.</summary>
[AttributeUsage(AttributeTargets.Class)]
public sealed class RealTimeAttribute : Attribute;

public sealed class SimulatedFactDiscoverer(IMessageSink sink) : FactDiscoverer(sink)
{
    protected override IXunitTestCase CreateTestCase(
        ITestFrameworkDiscoveryOptions discoveryOptions, ITestMethod testMethod, IAttributeInfo factAttribute) =>
        testMethod.TestClass.Class.GetCustomAttributes(typeof(RealTimeAttribute)).Any()
            ? base.CreateTestCase(discoveryOptions, testMethod, factAttribute)
            : new SimulatedTestCase(DiagnosticMessageSink, testMethod, null);
}

public sealed class SimulatedTheoryDiscoverer(IMessageSink sink) : TheoryDiscoverer(sink)
{
    protected override IEnumerable<IXunitTestCase> CreateTestCasesForDataRow(
        ITestFrameworkDiscoveryOptions discoveryOptions,
        ITestMethod testMethod,
        IAttributeInfo theoryAttribute,
        object[] dataRow) => [new SimulatedTestCase(DiagnosticMessageSink, testMethod, dataRow)];

    /// <summary>Called for rows that cannot be listed one by one, which would otherwise run in real time.</summary>
    protected override IEnumerable<IXunitTestCase> CreateTestCasesForTheory(
        ITestFrameworkDiscoveryOptions discoveryOptions, ITestMethod testMethod, IAttributeInfo theoryAttribute) =>
    [
        new ExecutionErrorTestCase(
            DiagnosticMessageSink,
            TestMethodDisplay.ClassAndMethod,
            TestMethodDisplayOptions.None,
            testMethod,
            "The rows of a simulated theory must be serializable."),
    ];
}

/// <summary>The seed follows from the test's name and from COREENGINE_TEST_SEED, so every run is the same.</summary>
public sealed class SimulatedTestCase : XunitTestCase
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(30);

    [Obsolete("For xunit's deserializer.")]
    public SimulatedTestCase()
    {
    }

    internal SimulatedTestCase(IMessageSink sink, ITestMethod method, object[]? arguments)
        : base(sink, TestMethodDisplay.ClassAndMethod, TestMethodDisplayOptions.None, method, arguments)
    {
    }

    public override async Task<RunSummary> RunAsync(
        IMessageSink diagnosticMessageSink,
        IMessageBus messageBus,
        object[] constructorArguments,
        ExceptionAggregator aggregator,
        CancellationTokenSource cancellationTokenSource)
    {
        string variant = Environment.GetEnvironmentVariable("COREENGINE_TEST_SEED") ?? "";
        var environment = new VirtualEnvironment(Crc32C.Compute(Encoding.UTF8.GetBytes(DisplayName + variant)));
        RunSummary? summary = null;
        Task run = environment.RunAsync(
            async () => summary = await base.RunAsync(
                diagnosticMessageSink, messageBus, constructorArguments, aggregator, cancellationTokenSource),
            Limit);
        if (await Record.ExceptionAsync(() => run) is not { } error)
        {
            return summary!;
        }

        // The run never reached its own report. With an error at hand, this one only reports that.
        var failed = new ExceptionAggregator(aggregator);
        failed.Add(new InvalidOperationException($"The simulation failed at {environment.Elapsed}.", error));
        return await base.RunAsync(
            diagnosticMessageSink, messageBus, constructorArguments, failed, cancellationTokenSource);
    }

    protected override void Initialize()
    {
        base.Initialize();
        Traits["Time"] = ["Virtual"];
    }
}
