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
    private const int BallastValues = 160;
    private const int BallastBytes = 75_000;

    private static readonly TimeSpan Forbearance = TimeSpan.FromSeconds(20);

    private readonly HashSet<int> _full = [];
    private readonly HashSet<int> _hung = [];
    private Backups _backups;
    private bool _hasBursts;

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

    internal async Task RunAsync()
    {
        if (hosts.Parts.HasFlag(Parts.Tenant) && Draw("Closed", 3))
        {
            await hosts.SetTenantAsync(isOpen: hosts.Closed != 0);
        }

        _full.UnionWith(DrawReplicas("FullDisks", 4));
        _full.ToList().ForEach(id => VolumeOf(id).FreeBytes = 0);
        _hung.UnionWith(_backups == Backups.Upload ? DrawReplicas("HungBackups", 2) : []);
        await Ambient.Delay(_hung.Count > 0 ? random.Next(15_000) : 0);

        int[] down = DrawReplicas("Outage", 3);
        await site.KillAsync(down);
        int[] isolated = DrawReplicas("Isolation", 5);
        Array.ForEach(isolated, id => site.Links.MachineOf(id).Partition = 1);
        if (_hasBursts && site.Running.Length > 0 && Draw("Burst", 2))
        {
            await BurstAsync(random.GetItems(site.Running, 1)[0]);
        }

        await Ambient.Delay(site.Facts.Overlaps(["Outage", "Isolation", "Burst"]) ? random.Next(5_000, 15_000) : 0);
        Array.ForEach(isolated, id => site.Links.MachineOf(id).Partition = 0);
        await site.StartAsync(down);
        await Ambient.Delay(_hung.Count > 0 ? random.Next(30_000) : 0);
    }

    /// <summary>Does what a message asks for, apart from commands.</summary>
    internal async Task FollowAsync(string message)
    {
        if (_full.Count > 0 && Regex.IsMatch(message, "disk is full|free (disk )?space", RegexOptions.IgnoreCase))
        {
            EndLasting();
        }

        if (hosts.Closed != 0 && Regex.IsMatch(message, "tenant"))
        {
            site.Say("open the tenant");
            await hosts.SetTenantAsync(isOpen: true);
        }
    }

    /// <returns>True if the wait was long enough for someone to look, and there was something to repair.</returns>
    internal bool TryEndLasting(TimeSpan waited)
    {
        bool ends = waited > Forbearance && _full.Count + _hung.Count > 0;
        if (ends)
        {
            EndLasting();
        }

        return ends;
    }

    internal void EndLasting()
    {
        if (_full.Count + _hung.Count > 0)
        {
            site.Say("free the disks, and repair the backups' destination");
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
            _ = site.Facts.Add(trouble);
        }

        return happens;
    }

    private int[] DrawReplicas(string trouble, int oneIn)
    {
        int[] order = [.. site.Running.OrderBy(_ => random.Next())];
        int[] chosen = order.Length > 0 && Draw(trouble, oneIn) ? order[..random.Next(1, order.Length + 1)] : [];
        Array.ForEach(chosen, id => site.Say($"{trouble} at {id}"));
        return chosen;
    }

    /// <summary>Nobody reads these values. The changes that are checked have to wait behind them.</summary>
    private async Task BurstAsync(int id)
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
            await using var destination = new Destination(() => _hung.Contains(id), stop);
            _ = await write(destination);
        },
    };

    /// <summary>Discards a backup, and waits while it hangs.</summary>
    private sealed class Destination(Func<bool> hangs, CancellationToken stop) : MemoryStream
    {
        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            while (hangs())
            {
                await Ambient.Delay(500, stop);
            }
        }
    }
}
