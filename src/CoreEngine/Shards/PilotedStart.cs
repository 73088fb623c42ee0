using System;
using System.IO;
using System.Linq;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Members.Autopilot;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;

namespace CoreEngine.Shards;

/// <summary>Opens an engine that has a <see cref="ClusterLayout"/>, and formats its directory if that is empty.
/// </summary>
internal sealed class PilotedStart(EngineOptions options)
{
    /// <summary>How many addresses beyond its own setting an empty replica tries.</summary>
    private const int LaterAddresses = 4;

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>How long a busy proxy at this replica's own address may take to hang up. A replica waits five seconds
    /// for a handshake.</summary>
    private static readonly TimeSpan HangUpTimeout = TimeSpan.FromSeconds(3);

    /// <summary>How long an empty replica listens for a cluster before it takes part in forming one.</summary>
    internal TimeSpan Wait { get; init; } = LoneStart.DefaultWait(DurationLimits.Apply(options));

    /// <summary>Fills an empty directory from a backup, in place of formatting it.</summary>
    internal Func<Task>? Restore { get; init; }

    /// <summary>Where the cluster's backups are kept, if anywhere, and how to start from a given one.</summary>
    internal (string? Directory, Func<string, string> Advice)? Backups { get; init; }

    /// <summary>How to allow data in a container's own layer, or in memory. Null if it is allowed.</summary>
    internal string? LossRemedy { get; init; } = $"run '{options.FormatCommand}' first";

    internal Func<MountTable> Mounts { get; init; } = MountTable.Read;

    /// <summary>Unlike File.Exists, this throws if the directory cannot be read.</summary>
    internal static bool IsFormatted(string directory) =>
        Directory.Exists(directory) && Directory.EnumerateFiles(directory, "superblock").Any();

    /// <exception cref="EngineOpenException">The replica must not start. An empty directory stays empty.</exception>
    internal async Task<Engine> OpenAsync(CancellationToken cancellationToken)
    {
        string[]? found = IsFormatted(options.Directory) ? null : await InitializeAsync().ConfigureAwait(false);
        bool joins = RecordFile.Read(options.Directory).Entry is EntryPhase.Waiting or EntryPhase.Joining;
        Engine engine = await Engine.OpenAsync(options with { Join = joins }, cancellationToken).ConfigureAwait(false);
        EngineHost host = engine.Host;
        StartStep step = await ListenAsync(host).ConfigureAwait(false);
        string? backup = null;
        if (step == StartStep.Form && !host.Roster.WasRestored)
        {
            backup = await FindBackupAsync(Backups?.Directory).ConfigureAwait(false);

            // Reading a backup takes long enough for a member to answer.
            step = await ListenAsync(host).ConfigureAwait(false);
        }

        string? objection = FindObjection(step, host.Roster.WasRestored, backup);
        if (step != StartStep.Join && objection is null)
        {
            return engine;
        }

        await using (engine.ConfigureAwait(false))
        {
            if (objection is null)
            {
                host.Roster.Record.Require(new RecordEvent.HeardCluster());
            }
        }

        if (objection is not null)
        {
            throw new EngineOpenException(objection + Undo(found));
        }

        return await OpenAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task<StartStep> ListenAsync(EngineHost host)
    {
        StartStep step = StartPlan.Next(host, Wait);
        if (step != StartStep.Listen)
        {
            return step;
        }

        Peer[] others = await FindLaterReplicasAsync().ConfigureAwait(false);
        host.Loop.Post(() => Array.ForEach(others, host.Loop.PeerConnections.Invite));
        IntentExchange intents = host.Loop.Service<IntentExchange>();
        intents.Awaited = [.. others.Select(static it => it.Replica)];
        while ((step = StartPlan.Next(host, Wait)) == StartStep.Listen)
        {
            await Ambient.Delay(host.Options.Heartbeat, CancellationToken.None).ConfigureAwait(false);
        }

        host.Loop.Post(() => Array.ForEach(intents.Awaited, host.Loop.PeerConnections.LinkEnded));
        return step;
    }

    /// <summary>The cluster may have grown beyond this replica's setting, and its members may still dial this
    /// machine's old address.</summary>
    private async Task<Peer[]> FindLaterReplicasAsync()
    {
        ClusterLayout layout = options.Layout!;
        Peer[] later =
        [
            .. Enumerable.Range(layout.Replicas + 1, LaterAddresses).Select(static id => (uint)id)
                .Where(layout.HasAddress).Select(layout.PeerOf),
        ];
        bool[] answers = await Task.WhenAll(later.Select(static it => AnswersAsync(it, ProbeTimeout)))
            .ConfigureAwait(false);
        return [.. later.Where((_, index) => answers[index])];
    }

    private string? FindObjection(StartStep step, bool isRestored, string? backup)
    {
        if (step == StartStep.Join && isRestored)
        {
            return $"Replica {options.Replica} was restored while its former cluster is running. Stop all old "
                + "replicas first. To rejoin them instead, start it without a backup (RestoreFrom).";
        }

        // The loss of every disk looks like a first start, except for the backups.
        if (step == StartStep.Form && backup is { } file && Backups is var (_, advice))
        {
            return $"Replica {options.Replica} is empty and no member answers, but {file} shows that the cluster has "
                + "run. Start the members, or to begin empty, move the backups away. If all disks are lost, copy the "
                + $"same backup to every machine and {advice(file)}.";
        }

        if (step == StartStep.Form && !isRestored && Backups?.Directory is { Length: > 0 } directory
            && Mounts().FindUnmounted(directory) is { } point)
        {
            return $"Replica {options.Replica} is empty and no member answers. It cannot tell whether the cluster has "
                + $"run, because {point}, which holds the backups, is not mounted. Start the members, or mount it.";
        }

        return null;
    }

    /// <summary>The newest file that is the cluster's backup, or that cannot be read and so may be one.</summary>
    /// <remarks>A service that opens its state on demand can take a backup of nothing. Restoring that would leave the
    /// directory empty, and the start would advise the same file again.</remarks>
    private async Task<string?> FindBackupAsync(string? directory)
    {
        string? unreadable = null;
        string[] files = Directory.Exists(directory) ? Directory.GetFiles(directory, "*.backup") : [];
        foreach (string file in files.OrderDescending(StringComparer.Ordinal))
        {
            try
            {
                using FileStream stream = File.OpenRead(file);
                BackupSummary summary = await Engine.VerifyBackupAsync(stream).ConfigureAwait(false);
                if (summary.Cluster == options.Cluster && summary.Items.Count > 0)
                {
                    return file;
                }
            }
            catch (Exception error) when (error is BackupException or IOException or UnauthorizedAccessException)
            {
                unreadable ??= file;
            }
        }

        return unreadable;
    }

    /// <returns>What the directory held before.</returns>
    private async Task<string[]> InitializeAsync()
    {
        (uint self, ClusterLayout layout) = (options.Replica, options.Layout!);
        if (self > layout.Replicas)
        {
            throw new EngineOpenException(
                $"Replica {self} is empty, and Replicas is only {layout.Replicas}. Raise Replicas, or stop this one.");
        }

        RequireVolume();
        if (await AnswersAsync(layout.PeerOf(self), HangUpTimeout).ConfigureAwait(false))
        {
            throw new EngineOpenException(
                $"Another process already answers at {layout.PeerOf(self).EndPoint}, the address of replica {self}. "
                + "Stop it, or give this machine its own ID with its host name or Replica.");
        }

        string[] found = Directory.Exists(options.Directory) ? Directory.GetFileSystemEntries(options.Directory) : [];
        if (Restore is null)
        {
            Engine.Format(options.Directory, options.Cluster!.Value, self, options.SegmentBytes, options.Shards);
        }

        await (Restore?.Invoke() ?? Task.CompletedTask).ConfigureAwait(false);
        return found;
    }

    /// <summary>Without its volume a directory looks empty, and what is written there is lost later.</summary>
    private void RequireVolume()
    {
        MountTable mounts = Mounts();
        if (mounts.FindUnmounted(options.Directory) is { } point)
        {
            throw new EngineOpenException(
                $"The data directory {options.Directory} is empty, and /etc/fstab lists {point}, which is not "
                + "mounted. Mount it, or remove that line.");
        }

        if (LossRemedy is not null && mounts.IsInContainerLayer(options.Directory))
        {
            throw new EngineOpenException(
                $"The data directory {options.Directory} is not on a volume, so it would be deleted with the "
                + $"container. Mount a volume there. For data that may be lost, {LossRemedy}.");
        }

        if (LossRemedy is not null && mounts.FindVolatile(options.Directory) is { } kind)
        {
            throw new EngineOpenException(
                $"The data directory {options.Directory} is on {kind}, so a reboot would lose acknowledged writes. "
                + $"Choose a directory on a disk. For data that may be lost, {LossRemedy}.");
        }
    }

    /// <summary>A replica waits for the caller's handshake, whereas a proxy without a target hangs up.</summary>
    private static async Task<bool> AnswersAsync(Peer peer, TimeSpan hangUpTimeout)
    {
        if (Ambient.Network is { } network)
        {
            return network.IsListening(peer.EndPoint);
        }

        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var timeout = new CancellationTokenSource(ProbeTimeout, Ambient.Time);
        bool isConnected = false;
        try
        {
            await socket.ConnectAsync(peer.EndPoint, timeout.Token).ConfigureAwait(false);
            isConnected = true;
            Ambient.CancelAfter(timeout, hangUpTimeout);
            return await socket.ReceiveAsync(new byte[1], timeout.Token).ConfigureAwait(false) > 0;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            return isConnected && error is OperationCanceledException;
        }
    }

    /// <summary>Deletes what this start has created, in which no group was ever opened.</summary>
    /// <returns>What the operator has to do instead.</returns>
    private string Undo(string[]? found)
    {
        foreach (string path in found is null ? [] : Directory.GetFileSystemEntries(options.Directory).Except(found))
        {
            if (Directory.Exists(path))
            {
                Directory.Delete(path, recursive: true);
            }

            File.Delete(path);
        }

        return found is null ? $" For that, first empty {options.Directory}." : "";
    }
}
