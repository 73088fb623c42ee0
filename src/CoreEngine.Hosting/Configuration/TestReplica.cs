using System;
using System.IO;
using System.Net;
using System.Reflection;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.Crypto;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Recovery;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Replaces the settings that describe a deployment with those of a single replica in memory.</summary>
/// <remarks>The container creates it before the engine and the state machines, so it is disposed after them.</remarks>
internal sealed class TestReplica(string? backup) : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("coreengine-test-");
    private bool _isDisposed;

    /// <summary>The tool that has loaded the application to inspect it, or null.</summary>
    internal string? Tool { get; init; } = ToolOf(Assembly.GetEntryAssembly()?.GetName());

    /// <summary>The application's time of day. Null under a tool.</summary>
    internal TimeProvider? Time { get; init; }

    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true))
        {
            _directory.Delete(recursive: true);
        }
    }

    /// <summary>No setting decides this, because a real replica could inherit it and would then store nothing. An
    /// application could be named ef, so that name also needs Microsoft's key.</summary>
    internal static string? ToolOf(AssemblyName? entry) =>
        entry?.Name is "GetDocument.Insider" or "dotnet-swagger" or "efbundle" or "NSwag.AspNetCore.Launcher"
        || (entry?.Name == "ef" && Convert.ToHexString(entry.GetPublicKeyToken() ?? []) == "ADB9793829DDAE60")
            ? entry.Name
            : null;

    internal static TestReplica ForTool(string tool, ILoggerFactory loggers)
    {
        var replica = new TestReplica(null) { Tool = tool };
        ILogger logger = loggers.CreateLogger(HostingLog.Category);
        logger.LoadedByTool(tool, replica._directory.FullName);

        // Tools exit without disposing the host.
        AppDomain.CurrentDomain.ProcessExit += (_, _) =>
        {
            try
            {
                replica.Dispose();
            }
            catch (IOException)
            {
                // A state machine may still be creating files. A leftover temporary directory must not fail a build.
            }
        };
        return replica;
    }

    internal static GroupOptions Adapt(GroupOptions options, bool hasKeys) => options with
    {
        Factory = GroupOptions.Raft().Factory,
        Byzantine = null,
        Keys = hasKeys || options.Keys is not null ? Ed25519Keys.Generate(1)[0] : null,
        InitialMembers = null,
        Join = false,
    };

    internal EngineOptions Adapt(EngineOptions options)
    {
        var cluster = new ClusterId(1, Ambient.NextRandom());
        return options with
        {
            Replica = 1,
            Cluster = cluster,
            Directory = _directory.FullName,
            TestTime = Time,
            Memory = MemoryNode.Alone(cluster),
            Listen = new IPEndPoint(IPAddress.Loopback, 1),
            Advertise = null,
            Peers = [],
            Join = false,
            TransportSecurity = null,
            PeerTransport = default,
            ShardCores = null,
            SegmentBytes = 1024 * 1024,
            CloseTimeout = TimeSpan.Zero,
        };
    }

    /// <summary>Loads the test's backup, if it has one, from whichever cluster it is.</summary>
    /// <param name="options">The adapted options.</param>
    /// <param name="keyRing">The group of the Data Protection keys, if any. It starts empty, because its keys would
    /// let the test read and forge the cookies of the service that was backed up.</param>
    internal async Task RestoreAsync(EngineOptions options, string? keyRing)
    {
        if (backup is not null)
        {
            using FileStream file = File.OpenRead(backup);
            BackupSummary summary = await Engine.VerifyBackupAsync(file).ConfigureAwait(false);
            file.Position = 0;
            _ = await new DirectoryRestore(options, summary.Cluster, default) { Omitted = keyRing }.RunAsync(file)
                .ConfigureAwait(false);
            options.Memory!.Load(options.Directory, options.Shards);
        }
    }
}
