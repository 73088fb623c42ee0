using System;
using System.Collections.Concurrent;
using System.Linq;
using CoreEngine.IO.Fabric;
using Xunit;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>A test of a suite that is skipped, with the reason, where its transport cannot be had.</summary>
[XunitTestCaseDiscoverer("CoreEngine.IO.Tests.Transport.ConformanceDiscoverer", "CoreEngine.IO.Tests")]
[AttributeUsage(AttributeTargets.Method)]
public sealed class ConformanceFactAttribute : FactAttribute;

/// <summary>The tests of this class need a provider of libfabric.</summary>
[AttributeUsage(AttributeTargets.Class)]
public sealed class NeedsFabricAttribute(string provider) : Attribute
{
    private static readonly ConcurrentDictionary<string, string?> Reasons = new();

    /// <summary>The provider.</summary>
    public string Provider => provider;

    /// <summary>Why it cannot be had here; null when it can.</summary>
    internal static string? ReasonOf(string provider) => Reasons.GetOrAdd(provider, static name =>
    {
        try
        {
            new FabricOptions(name).RequireSpace();
            var source = new FabricSource(name == FabricOptions.SharedMemory ? null : System.Net.IPAddress.Loopback);
            FabricEndpoint.Open(name, source).Dispose();
            return null;
        }
        catch (InvalidOperationException error)
        {
            return error.Message;
        }
    });
}

/// <summary>A test of its own that needs a provider of libfabric.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class FabricFactAttribute : FactAttribute
{
    /// <param name="provider">As libfabric names it.</param>
    public FabricFactAttribute(string provider)
    {
        Provider = provider;
        Skip = NeedsFabricAttribute.ReasonOf(provider);
    }

    /// <summary>The provider.</summary>
    public string Provider { get; }
}

/// <summary>Makes the test cases of <see cref="ConformanceFactAttribute"/>; the runner finds it by name.</summary>
public sealed class ConformanceDiscoverer(IMessageSink sink) : FactDiscoverer(sink)
{
    private readonly IMessageSink _sink = sink;

    /// <inheritdoc/>
    protected override IXunitTestCase CreateTestCase(
        ITestFrameworkDiscoveryOptions discoveryOptions, ITestMethod testMethod, IAttributeInfo factAttribute) =>
        new ConformanceTestCase(_sink, discoveryOptions.MethodDisplayOrDefault(),
            discoveryOptions.MethodDisplayOptionsOrDefault(), testMethod);
}

/// <summary>One test, or the reason why not.</summary>
public sealed class ConformanceTestCase : XunitTestCase
{
    /// <summary>For the runner, which restores it from text.</summary>
    [Obsolete("For the runner alone.")]
    public ConformanceTestCase()
    {
    }

    /// <summary>Made by the discoverer.</summary>
    public ConformanceTestCase(
        IMessageSink sink, TestMethodDisplay display, TestMethodDisplayOptions options, ITestMethod method)
        : base(sink, display, options, method)
    {
    }

    /// <inheritdoc/>
    protected override string? GetSkipReason(IAttributeInfo factAttribute)
    {
        IAttributeInfo? needs =
            TestMethod.TestClass.Class.GetCustomAttributes(typeof(NeedsFabricAttribute)).FirstOrDefault();
        string? provider = needs?.GetNamedArgument<string>(nameof(NeedsFabricAttribute.Provider));
        return provider is null ? base.GetSkipReason(factAttribute) : NeedsFabricAttribute.ReasonOf(provider);
    }
}
