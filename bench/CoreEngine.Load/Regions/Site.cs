using System;
using System.IO;
using System.Threading;

namespace CoreEngine.Load.Regions;

/// <summary>What all clusters of a run share: the directory and the programs.</summary>
/// <param name="home">An empty directory in memory.</param>
/// <param name="tool">The <c>coreengine</c> executable.</param>
/// <param name="etcd">The etcd executable.</param>
/// <param name="isQuick">Whether the run is a smoke test.</param>
internal sealed class Site(string home, string tool, string etcd, bool isQuick) : IDisposable
{
    private int _labs;

    internal string Tool => tool;

    internal string Etcd => etcd;

    internal bool IsQuick => isQuick;

    internal string Forwarder { get; } = Helper.Compile(home, "forwarder");

    internal string SlowDisk { get; } = Helper.Compile(home, "slow_disk", "-lfuse3");

    /// <summary>Lets one cluster start at a time, so that the JIT does not starve those being measured.</summary>
    internal SemaphoreSlim Starting { get; } = new(1);

    internal string NewDirectory() =>
        Directory.CreateDirectory(Path.Combine(home, $"lab-{Interlocked.Increment(ref _labs)}")).FullName;

    public void Dispose() => Starting.Dispose();
}
