using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Where a site's scheduled backups go.</summary>
internal enum Backups
{
    None,
    Directory,
    Upload,
}

/// <summary>What happens to a simulated site before the operator's next step. Each trouble is drawn by itself.
/// </summary>
/// <remarks>Outages and isolation pass. Full disks and hung backups last until a message names them, the step has
/// ended, or the operator has waited for long. The tenant stays closed until a message names it.</remarks>
internal sealed class Troubles(Site site, HostedDeployment hosts, Random random)
{
    private const int BallastValues = 180;
    private const int BallastBytes = 75_000;

    private static readonly TimeSpan Forbearance = TimeSpan.FromSeconds(20);

    private readonly HashSet<int> _full = [];
    private readonly HashSet<int> _hung = [];

    /// <summary>All machines. Troubles hit the last ones, and bursts go to the first.</summary>
    private readonly int[] _order = [.. Links.All];
    private Backups _backups;
    private bool _hasBursts;
    private DateTimeOffset _began;

    /// <summary>How many bytes of a backup a hung destination still takes.</summary>
    private long _hangsAt;

    /// <summary>Retries back off exponentially, so a repair may go unnoticed for as long as the trouble has lasted.
    /// </summary>
    internal DateTimeOffset NoticedBy { get; private set; }

    /// <summary>The last troubles included a burst, whose changes may not have spread yet.</summary>
    internal bool HadBurst { get; private set; }

    /// <summary>Call it before the first start.</summary>
    /// <param name="hasBursts">Whether clients sometimes write more than memory keeps and a link carries at once.
    /// </param>
    internal void Prepare(Backups backups, bool hasBursts)
    {
        (_backups, _hasBursts) = (backups, hasBursts && hosts.Parts.HasFlag(Parts.Named));
        VirtualEnvironment.Current.Network.BytesPerSecond = random.GetItems([4, 12, 125], 1)[0] * 1_000_000L;
        hosts.Hosts.Settings["MemoryBudgetBytes"] = _hasBursts ? $"{64 << 20}" : null;
        if (backups != Backups.None)
        {
            hosts.Hosts.Settings["Backups:Interval"] = "10s";
            hosts.Hosts.Settings["Backups:Keep"] = "2";
            hosts.Hosts.Settings["Backups:Directory"] = backups == Backups.Directory ? "backups" : null;
            hosts.Extend = backups == Backups.Upload ? it => it.ScheduleBackups(WithUpload) : null;
        }
    }

    internal bool IsFull(int id) => _full.Contains(id);

    /// <summary>Puts the replicas first that the troubles hit last.</summary>
    internal int[] Order(IEnumerable<int> ids) => [.. _order.Intersect(ids)];

    internal async Task RunAsync()
    {
        if (random.Next(3) == 0)
        {
            random.Shuffle(_order);
        }

        if (hosts.Parts.HasFlag(Parts.Tenant) && Draw("Closed", 3))
        {
            await hosts.SetTenantAsync(isOpen: hosts.Closed != 0);
        }

        _began = Ambient.UtcNow;
        _full.UnionWith(DrawReplicas("FullDisks", 3));
        _full.ToList().ForEach(id => VolumeOf(id).FreeBytes = 0);
        _hung.UnionWith(_backups == Backups.Upload ? DrawReplicas("HungBackups", 2) : []);
        _hangsAt = random.Next(4) == 0 ? 0 : random.Next(1_000_000);
        await Ambient.Delay(_hung.Count > 0 ? random.Next(5_000, 20_000) : 0);

        int[] down = DrawReplicas("Outage", 3);
        await site.KillAsync(down);
        int[] isolated = DrawReplicas("Isolation", 4);
        Array.ForEach(isolated, id => site.SetPartition(id, 1));
        HadBurst = _hasBursts && site.Running.Length > 0 && random.Next(3) > 0;
        if (HadBurst)
        {
            await BurstAsync(Order(site.Running)[0]);
        }

        await Ambient.Delay(HadBurst || down.Length + isolated.Length > 0 ? random.Next(5_000, 15_000) : 0);
        Array.ForEach(isolated, id => site.SetPartition(id, 0));
        await site.StartAsync(down);
        await Ambient.Delay(_hung.Count > 0 ? random.Next(10_000, 30_000) : 0);
    }

    /// <summary>Does what a message asks for, apart from commands.</summary>
    internal async Task FollowAsync(string message)
    {
        if (_full.Count > 0 && Regex.IsMatch(message, "disk is full|free (disk )?space", RegexOptions.IgnoreCase))
        {
            EndLasting();
        }

        if (message.Contains("Start every replica", StringComparison.Ordinal))
        {
            await site.StartAsync([.. site.Wanted.Except(site.Running)]);
        }

        if (Regex.IsMatch(message, "Make them equal|is empty, and waits for replica") && hosts.IsUnformed)
        {
            int[] outdated = [.. site.Running.Where(id => hosts.ReplicasOf(id) != site.Replicas)];
            await site.KillAsync(outdated);
            await site.WipeAsync([.. outdated.Except(site.Wanted)], mayLose: false);
            await site.StartAsync([.. site.Wanted.Except(site.Running)]);
        }

        if (Regex.Match(message, @"replica (\d), and restore the same backup") is { Success: true } advice)
        {
            int empty = int.Parse(advice.Groups[1].Value, null);
            await site.WipeAsync([empty], mayLose: false);
            await site.RestoreAsync(empty);
        }

        if (hosts.Closed != 0 && Regex.IsMatch(message, "tenant"))
        {
            site.Say("open the tenant");
            await hosts.SetTenantAsync(isOpen: true);
        }
    }

    /// <summary>If the operator has waited for long, someone looks.</summary>
    internal void EndLastingAfter(TimeSpan waited)
    {
        if (waited > Forbearance)
        {
            EndLasting();
        }
    }

    internal void EndLasting()
    {
        if (_full.Count + _hung.Count > 0)
        {
            site.Say("free the disks, and repair the backups' destination");
            NoticedBy = Ambient.UtcNow + (Ambient.UtcNow - _began);
        }

        _full.ToList().ForEach(id => VolumeOf(id).FreeBytes = null);
        _full.Clear();
        _hung.Clear();
    }

    private Volume VolumeOf(int id) => VirtualEnvironment.Current.VolumeAt(hosts.DirectoryOf(id));

    private bool Draw(string trouble, int oneIn)
    {
        bool happens = random.Next(oneIn) == 0;
        if (happens)
        {
            site.Say(trouble);
        }

        return happens;
    }

    private int[] DrawReplicas(string trouble, int oneIn)
    {
        // One, all but one, or any number.
        int[] order = Order(site.Running);
        int count = random.GetItems([1, order.Length - 1, order.Length - 1, random.Next(order.Length) + 1], 1)[0];
        int[] chosen = count > 0 && count <= order.Length && Draw(trouble, oneIn) ? order[^count..] : [];
        Array.ForEach(chosen, id => site.Say($"{trouble} at {id}"));
        return chosen;
    }

    /// <summary>Nobody reads these values. The changes that are checked have to wait behind them.</summary>
    internal async Task BurstAsync(int id)
    {
        byte[] bytes = new byte[BallastBytes];
        random.NextBytes(bytes);
        string value = Convert.ToBase64String(bytes);
        using CancellationTokenSource timeout = CancelledAfter(TimeSpan.FromSeconds(10));
        Exception? error = await Record.ExceptionAsync(async () =>
        {
            var document = await hosts.Get<Engine>(id).Documents.OpenAsync("named", timeout.Token);
            for (int i = 0; i < BallastValues; i++)
            {
                _ = await document.Register($"ballast-{i}").SetAsync(value, 1, timeout.Token);
            }
        });
        site.Say($"burst at {id}: {error?.Message ?? "done"}");
    }

    private Hosting.BackupSchedule WithUpload(Hosting.BackupSchedule schedule) => schedule with
    {
        UploadAs = async (name, write, stop) =>
        {
            int id = int.Parse(name.Split('-')[1][1..], null);
            await using var destination = new Destination(at => at >= _hangsAt && _hung.Contains(id), stop);
            _ = await write(destination);
        },
    };

    /// <summary>Discards a backup, and waits while it hangs.</summary>
    private sealed class Destination(Func<long, bool> hangs, CancellationToken stop) : MemoryStream
    {
        private long _written;

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            while (hangs(_written))
            {
                await Ambient.Delay(500, stop);
            }

            _written += buffer.Length;
        }
    }
}
