using System;
using System.Collections.Concurrent;
using System.Reflection;
using CoreEngine.IO.Fabric;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>A test of a suite that is skipped, with the reason, where its transport cannot be had.</summary>
[XunitTestCaseDiscoverer(typeof(ConformanceDiscoverer))]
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

/// <summary>Makes the test cases of <see cref="ConformanceFactAttribute"/>.</summary>
public sealed class ConformanceDiscoverer : FactDiscoverer
{
    /// <inheritdoc/>
    protected override IXunitTestCase CreateTestCase(
        ITestFrameworkDiscoveryOptions discoveryOptions, IXunitTestMethod testMethod, IFactAttribute factAttribute)
    {
        string? provider = testMethod.TestClass.Class.GetCustomAttribute<NeedsFabricAttribute>()?.Provider;
        string? reason = provider is null ? null : NeedsFabricAttribute.ReasonOf(provider);
        return base.CreateTestCase(
            discoveryOptions, testMethod, reason is null ? factAttribute : new FactAttribute { Skip = reason });
    }
}
