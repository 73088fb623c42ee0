using System;
using System.IO;
using System.Linq;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Autopilot;
using CoreEngine.Peers;

namespace CoreEngine.Shards;

/// <summary>Opens an engine that has a <see cref="ClusterLayout"/>, and formats its directory if that is empty.
/// </summary>
internal sealed class PilotedStart(EngineOptions options)
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>How long an empty replica listens for a cluster before it takes part in forming one.</summary>
    internal TimeSpan Wait { get; init; } = LoneStart.DefaultWait(DurationLimits.Apply(options));

    /// <summary>Fills an empty directory from a backup, in place of formatting it.</summary>
    internal Func<Task>? Restore { get; init; }

    /// <summary>Says why no empty cluster may be formed, or returns null.</summary>
    internal Func<Task<string?>>? FindObjection { get; init; }

    /// <summary>Unlike File.Exists, this throws if the directory cannot be read.</summary>
    internal static bool IsFormatted(string directory) =>
        Directory.Exists(directory) && Directory.EnumerateFiles(directory, "superblock").Any();

    /// <exception cref="EngineOpenException">The replica must not start. An empty directory stays empty.</exception>
    internal async Task<Engine> OpenAsync(CancellationToken cancellationToken)
    {
        string[]? found = IsFormatted(options.Directory) ? null : await InitializeAsync().ConfigureAwait(false);
        bool joins = LoneStart.IsRemembered(options);
        Engine engine = await Engine.OpenAsync(options with { Join = joins }, cancellationToken).ConfigureAwait(false);
        EngineHost host = engine.Host;
        if (joins || host.Roster.HasGroups)
        {
            return engine;
        }

        IntentExchange intents = host.Loop.Service<IntentExchange>();
        while (intents.MustListen(Wait))
        {
            await Task.Delay(host.Options.Heartbeat, CancellationToken.None).ConfigureAwait(false);
        }

        (joins, bool isRestored) = (intents.IsExcluded, host.Roster.WasRestored);
        string? objection = await FindObjectionAsync(joins, isRestored).ConfigureAwait(false);
        if (!joins && objection is null)
        {
            return engine;
        }

        await engine.DisposeAsync().ConfigureAwait(false);
        if (objection is not null)
        {
            throw new EngineOpenException(objection + Undo(found));
        }

        LoneStart.RememberCluster(options);
        return await OpenAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task<string?> FindObjectionAsync(bool joins, bool isRestored) => (joins, isRestored) switch
    {
        (true, true) => $"Replica {options.Replica} was restored while its former cluster is running. Stop all old "
            + "replicas first. To rejoin them instead, start it without a backup (RestoreFrom).",
        (false, false) when FindObjection is not null => await FindObjection().ConfigureAwait(false),
        _ => null,
    };

    /// <returns>What the directory held before.</returns>
    private async Task<string[]> InitializeAsync()
    {
        (uint self, ClusterLayout layout) = (options.Replica, options.Layout!);
        if (self > layout.Replicas)
        {
            throw new EngineOpenException(
                $"Replica {self} is empty, and Replicas is only {layout.Replicas}. Raise Replicas, or stop this one.");
        }

        if (await AnswersAsync(layout.PeerOf(self)).ConfigureAwait(false))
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

    /// <summary>A replica waits for the caller's handshake, whereas a proxy without a target hangs up.</summary>
    private static async Task<bool> AnswersAsync(Peer peer)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var timeout = new CancellationTokenSource(ProbeTimeout);
        bool isConnected = false;
        try
        {
            await socket.ConnectAsync(peer.EndPoint, timeout.Token).ConfigureAwait(false);
            isConnected = true;
            timeout.CancelAfter(ProbeTimeout);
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
