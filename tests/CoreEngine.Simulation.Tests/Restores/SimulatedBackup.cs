using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Rpc;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>Runs the product's backup and restore for a simulated server.</summary>
/// <remarks>That code continues on the thread pool. A seed replays all the same, because virtual time stands still
/// whenever the simulation waits for it.</remarks>
[SuppressMessage("Reliability", "CA2025", Justification = "each method blocks until its tasks have ended")]
internal static class SimulatedBackup
{
    /// <summary>Takes the steps of <see cref="EngineBackup"/>, which needs a whole engine.</summary>
    /// <param name="runFor">Runs the site for a time, and keeps this server up.</param>
    /// <returns>Null if the backup was refused.</returns>
    internal static byte[]? Take(Site site, Server server, bool allowStale, Action<long> runFor)
    {
        var summary = new BackupSummary
        {
            Cluster = site.Cluster,
            Replica = server.Id,
            CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds(site.WallNs / 1_000_000),
            Shards = 1,
        };
        using var group = new GroupBackup(new Shard(server), server.Journal.Runtime);
        Task prepared = Task.WhenAll(
            group.PrepareAsync(allowStale, default).AsTask(),
            allowStale ? Task.CompletedTask : DocumentBackup.CatchUpAsync(server.Part.Replication!, default).AsTask());
        server.Wake();

        // Each preparation makes two calls, which have ended or timed out by then.
        runFor(5 * Server.TimeoutNs / 2);
        using var file = new MemoryStream();
        using var writer = new BackupWriter(file, summary, default);
        try
        {
            Finish(prepared, server);
            Finish(writer.BeginAsync(BackupFormat.Version).AsTask(), server);
            Finish(group.WriteAsync(writer, default), server);
            Finish(new DocumentBackup(writer).WriteAsync([server.Part.Replication!]), server);
            Finish(writer.EndAsync().AsTask(), server);
            return file.ToArray();
        }
        catch (BackupException)
        {
            return null;
        }
    }

    /// <summary>Restores into a real directory, and copies that to the server's empty disk.</summary>
    internal static BackupSummary Restore(byte[] backup, Server server)
    {
        using var directory = new ScratchDirectory();
        using var source = new MemoryStream(backup);
        var restore = new DirectoryRestore(server.Options with { Directory = directory.Path }, null, default)
        {
            NewIdentity = (_, _) => server.Identity,
        };
        BackupSummary summary = restore.RunAsync(source).GetAwaiter().GetResult();
        foreach (FileInfo file in new DirectoryInfo(directory.Path).GetFiles().Where(static file => file.Length > 0))
        {
            server.Disk.Create(file.Name).WriteDurably(0, File.ReadAllBytes(file.FullName));
        }

        server.Disk.SyncNames();
        return summary;
    }

    /// <summary>Serves a step's requests to the shard, without a turn.</summary>
    private static void Finish(Task step, Server server)
    {
        server.Wake();
        if (!SpinWait.SpinUntil(() => !server.Loop.Requests.Run() && step.IsCompleted, TimeSpan.FromMinutes(1)))
        {
            throw new ScenarioException($"progress: the backup of replica {server.Id} neither ends nor is refused");
        }

        step.GetAwaiter().GetResult();
    }

    private sealed class Shard(Server server) : IEngineShard
    {
        public int Number => 0;

        public EngineLoop Loop => server.Loop;

        public CallService? Rpc => null;

        public Func<IIoRing> OpenReader => server.OpenRing;

        public IEnumerable<Group> Groups => [server.Journal];

        public IEnumerable<GroupRuntime> ObservedGroups => Loop.Groups.ToArray();

        public Task<UnopenedGroup[]> ListUnopenedAsync(CancellationToken token) => throw new NotSupportedException();

        public Task CloseDocumentAsync(uint id) => throw new NotSupportedException();
    }
}
