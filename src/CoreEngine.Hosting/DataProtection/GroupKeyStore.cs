using System;
using System.Collections.Immutable;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Threading;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>The key ring on this replica.</summary>
internal sealed class GroupKeyStore(IGroup<KeyRingMachine> group) : IKeyStore
{
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly Read Latest = Read.Probe.Within(TimeSpan.FromSeconds(1));
    private static readonly Read Replayed = Read.Local.Within(RetryDelay) with { IsProbe = true };

    private readonly Lock _gate = new();
    private volatile Outage? _outage;

    /// <summary>Until a read has been granted, the copy may lack a revocation that it had before a restart.</summary>
    private volatile bool _hasReplayed;

    public string Name => group.Group.Name;

    /// <summary>The state is immutable, so it needs no query.</summary>
    public ImmutableList<string> Elements => group.Machine.Elements;

    public bool HasLoaded => _hasReplayed;

    public string? OutageCause => _outage is { Probe.IsCompleted: false } it && it.Index == Applied ? it.Cause : null;

    private ulong Applied => group.Group.Frontiers.Applied;

    public string? TryCatchUp()
    {
        ulong index = Applied;
        string? cause = OutageCause;
        if (cause is null && ReadAt(Latest) is { IsGranted: false } read)
        {
            _ = ReadAt(Replayed);
            BeginOutage(index, cause = $"{read.Refusal}");
        }

        return cause;
    }

    public void Commit(KeyRingChange change)
    {
        string cause = "";
        long start = Ambient.Time.GetTimestamp();
        TimeProvider time = Ambient.Time;
        for (TimeSpan left = WriteTimeout; left > TimeSpan.Zero; left = WriteTimeout - time.GetElapsedTime(start))
        {
            Task<CommandResult<bool>> proposal =
                BlockingCall.Start(change, it => group.ChangeAsync(it.Xml, it.IsRemoval));
            if (!Ambient.Wait(proposal, left))
            {
                break;
            }

            CommandResult<bool> result = proposal.Result;
            if (result.Status == CommandStatus.Applied)
            {
                return;
            }

            cause = result.Status == CommandStatus.Unknown || result.Receipt.Refusal.IsTransient
                ? $" The last attempt ended with: {result.Error}"
                : throw new IOException(result.Error);
            _ = Ambient.Wait(new TaskCompletionSource().Task, RetryDelay);
        }

        BeginOutage(Applied, $"The last change timed out.{cause}");
        throw new IOException(
            $"No quorum of group '{group.Group.Name}' confirmed the key ring's change. It may still take effect."
            + cause);
    }

    private ReadResult ReadAt(Read level) =>
        Record(Ambient.Block(BlockingCall.Start(level, it => group.Group.ReadAsync(it))));

    private ReadResult Record(ReadResult read)
    {
        if (read.IsGranted)
        {
            _hasReplayed = true;
        }

        return read;
    }

    private void BeginOutage(ulong index, string cause)
    {
        lock (_gate)
        {
            _outage = new(index, cause, _outage is { Probe.IsCompleted: false } last ? last.Probe : ProbeAsync());
        }
    }

    /// <summary>Ends once a quorum answers or the group stops.</summary>
    private async Task ProbeAsync()
    {
        while ((await group.Group.ReadAsync(Latest).ConfigureAwait(false)).Refusal.IsTransient)
        {
            _ = Record(await group.Group.ReadAsync(Replayed).ConfigureAwait(false));
            await Ambient.Delay(RetryDelay).ConfigureAwait(false);
        }
    }

    private sealed record Outage(ulong Index, string Cause, Task Probe);
}
