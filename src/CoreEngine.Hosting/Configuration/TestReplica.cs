using System;
using System.IO;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Replaces the settings that describe a deployment with those of a single replica in memory.</summary>
/// <remarks>The container creates it before the engine and the state machines, so it is disposed after them.</remarks>
internal sealed class TestReplica(string? backup) : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("coreengine-test-");

    public void Dispose() => _directory.Delete(recursive: true);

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
        var cluster = new ClusterId(1, (ulong)Random.Shared.NextInt64());
        return options with
        {
            Replica = 1,
            Cluster = cluster,
            Directory = _directory.FullName,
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
    internal async Task RestoreAsync(EngineOptions options)
    {
        if (backup is not null)
        {
            using FileStream file = File.OpenRead(backup);
            BackupSummary summary = await Engine.VerifyBackupAsync(file).ConfigureAwait(false);
            file.Position = 0;
            _ = await Engine.RestoreAsync(file, options, summary.Cluster).ConfigureAwait(false);
            options.Memory!.Load(options.Directory, options.Shards);
        }
    }
}
