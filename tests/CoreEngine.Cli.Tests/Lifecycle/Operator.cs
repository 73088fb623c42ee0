using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>What an operator does to a healthy cluster. Each step leaves it healthy again.</summary>
public enum Act
{
    RollRestarts,
    RollNewDisks,
    MountLate,
    Retire,
    SendCommands,
    Resize,
    RollGrowthBack,
    KillCoordinator,
    CutLinks,
    HealWithOneDown,
    LoseMajority,
    Restore,

    /// <summary>All disks are lost, and a start says which scheduled backup to restore.</summary>
    RestoreAdvised,

    /// <summary>One disk is lost at any moment, whether or not the replicas are ready.</summary>
    LoseDisk,
}

/// <summary>Carries out the steps. The seed fixes their choices, and in a simulation their timing too.</summary>
internal sealed class Operator(Site site, Random random)
{
    private const string NoMember = "(not|no longer) a member";

    private IDeployment Deployment => site.Deployment;

    private IEnumerable<Parts> SingleCopyParts => site.Clients.Kinds.Intersect([Parts.Named]);

    internal async Task FormAsync(int replicas = 3)
    {
        site.Replicas = replicas;
        await site.StartAsync(site.Wanted);
        await site.AuditAsync();
    }

    /// <summary>The clients come only when the cluster is Healthy.</summary>
    internal async Task FormIdleAsync()
    {
        site.IsIdle = true;
        await FormAsync();
        site.IsIdle = false;
        Array.ForEach(site.Running, site.StartClients);
    }

    /// <summary>A founder that still has Replicas 1 loses its disk, and nobody can dial it at first.</summary>
    internal async Task FormFromOneAsync()
    {
        await FormAsync(1);
        site.Replicas = 3;
        await site.StartAsync(2, 3);
        await site.ReachAsync(HealthStatus.Degraded);
        await site.WipeAsync([1]);
        site.Links.Block(1);
        site.Replicas = 1;
        await site.StartAsync(1);
        Health health = await Deployment.CheckAsync(1);
        site.Require(!health.IsReady, $"the founder has started a second cluster: {health}");
        site.Links.Unblock();
        site.Replicas = 3;
        await RestartAsync(1);
        await site.AuditAsync();
    }

    internal async Task RunAsync(Act act)
    {
        site.Say($"== {act}");

        // These steps take a member away, and a cluster has no members until a group has formed.
        if (act is Act.MountLate or Act.Retire or Act.LoseMajority
            && Deployment is HostedDeployment { IsUnformed: true } hosts)
        {
            await hosts.SetTenantAsync(isOpen: true);
            await site.AuditAsync();
        }

        // A disaster does not wait for permission.
        bool isDisaster = act is Act.RestoreAdvised or Act.LoseDisk;
        await (isDisaster ? Ambient.Delay(random.Next(3000)) : site.ReachAsync(HealthStatus.Degraded));
        await (act switch
        {
            Act.RollRestarts => RollAsync(Shuffle(site.Running)),
            Act.RollNewDisks => RollNewDisksAsync(),
            Act.MountLate => MountLateAsync(Pick()),
            Act.Retire => RetireAsync(Pick()),
            Act.SendCommands => SendCommandsAsync(),
            Act.Resize => ResizeAsync(8 - site.Replicas),
            Act.RollGrowthBack => RollGrowthBackAsync(),
            Act.KillCoordinator => KillCoordinatorAsync(Pick()),
            Act.CutLinks => CutLinksAsync(Pick()),
            Act.HealWithOneDown => HealWithOneDownAsync(),
            Act.LoseMajority => LoseMajorityAsync(Shuffle(site.Running)),
            Act.LoseDisk => LoseDiskAsync([.. site.Running.OrderBy(_ => random.Next())]),
            Act.Restore => RestoreAsync(),
            _ => RestoreAdvisedAsync(),
        });
        site.Troubles?.EndLasting();
        await site.AuditAsync();
    }

    /// <summary>Usually begins with the replicas that the troubles have spared, because the others depend on them.
    /// </summary>
    private int[] Shuffle(IEnumerable<int> ids) => site.Troubles is { } troubles && random.Next(4) > 0
        ? troubles.Order(ids)
        : [.. ids.OrderBy(_ => random.Next())];

    private int Pick() => Shuffle(site.Running)[0];

    private async Task RestartAsync(int id)
    {
        await site.KillAsync(id);
        await site.StartAsync(id);
    }

    private async Task RollAsync(int[] ids)
    {
        foreach (int id in ids)
        {
            await RestartAsync(id);
            await site.ReachAsync(HealthStatus.Degraded);
        }
    }

    private async Task HealAsync(int id)
    {
        await site.WipeAsync([id]);
        await site.StartAsync(id);
        await site.ReachAsync(HealthStatus.Degraded);
    }

    private async Task RollNewDisksAsync()
    {
        foreach (int id in Shuffle(site.Running))
        {
            await HealAsync(id);
        }
    }

    /// <summary>The disk has changes in flight, or its replica or another one is cut off. The replica that has the
    /// other copies may be down when the disk is replaced.</summary>
    private async Task LoseDiskAsync(int[] order)
    {
        (int lost, int holder) = (order[0], order[1]);
        int[] cut = Ambient.IsSimulated ? random.GetItems<int[]>([[], [lost], [order[^1]]], 1)[0] : [];
        site.Links.Delay(TimeSpan.FromMilliseconds(random.Next(40)));
        await site.Clients.StopAsync(lost);
        site.Clients.Start(lost, site.Disks[lost], TimeSpan.FromMilliseconds(20));
        Array.ForEach(cut, id => site.SetPartition(id, 1));
        await Ambient.Delay(random.Next(cut is [] ? 500 : 5000));
        int[] down = random.Next(3) == 0 ? [holder] : [];
        await Task.WhenAll(site.WipeAsync([lost]), site.KillAsync(down));
        site.Links.Delay(default);
        Array.ForEach(cut, id => site.SetPartition(id, 0));
        await Task.WhenAll(site.StartAsync(lost), StartLaterAsync());

        async Task StartLaterAsync()
        {
            await Ambient.Delay(down is [] ? 0 : random.Next(5000));
            await site.StartAsync([.. down.Except(site.Running)]);
        }
    }

    /// <summary>The volume has changes that no other replica has, and the remedy must keep them.</summary>
    private async Task MountLateAsync(int id)
    {
        // A volume that is taken back can reapply at most EventBytes, and a burst is larger.
        await (site.Troubles is { HadBurst: true } ? site.AuditAsync() : Task.CompletedTask);
        string directory = Deployment.DirectoryOf(id);
        int volume = site.Disks[id];
        site.Links.Block(Links.All);
        await Task.WhenAll(SingleCopyParts.Select(part => site.WriteAsync(id, part)));
        await site.KillAsync(id);
        site.Links.Unblock();
        Directory.Move(directory, $"{directory}.volume");
        site.MountNewDisk(id);
        await site.StartAsync(id);
        await site.ReachAsync(HealthStatus.Degraded);

        // A change that is still pending would take the volume back by itself.
        await Polling.UntilAsync(
            async () => !(await Task.WhenAll(site.Running.Select(Deployment.CoordinatesAsync))).Contains(true));
        await site.WipeAsync([id]);
        Directory.Move($"{directory}.volume", directory);
        site.Disks[id] = volume;
        await site.StartAsync(id);
        await RequireOutsideAsync(id);
    }

    /// <summary>It says so and acknowledges nothing, also after a restart without any contact.</summary>
    private async Task RequireOutsideAsync(int id)
    {
        await site.UntilUnreadyAsync(id, NoMember);
        site.Links.Block(Links.All);
        await RestartAsync(id);
        await site.UntilUnreadyAsync(id, NoMember);
        foreach (Parts part in site.Clients.Kinds.Intersect([Parts.Named, Parts.Rooms]))
        {
            bool isTaken = await site.Clients.TryWriteAsync(id, site.Disks[id], part);
            site.Require(!isTaken, $"replica {id} is outside, and acknowledges a write to {part}");
        }

        site.Links.Unblock();
    }

    /// <summary>The links have a delay, so that the leaving replica always has changes that the others lack.</summary>
    private async Task RetireAsync(int id)
    {
        int at = Shuffle(site.Running.Except([id]))[0];
        await site.Clients.StopAsync(id);
        site.Clients.Start(id, site.Disks[id], TimeSpan.FromMilliseconds(10));
        site.Links.Delay(TimeSpan.FromMilliseconds(10));
        await site.UntilAsync(async () => await site.AdminAsync(at, "remove", $"{id}") ? null : "the removal fails");
        await site.UntilUnreadyAsync(id, NoMember);
        site.Links.Delay(default);
        await site.WipeAsync([id], mayLose: false);
        await site.StartAsync(id);
    }

    private async Task SendCommandsAsync()
    {
        foreach (int id in Shuffle(site.Running))
        {
            bool isForced = await site.AdminAsync(id, "force-recover", "accept-data-loss");
            site.Require(!isForced, $"replica {id} was recovered beside a quorum");
            string[][] commands = [["transfer", $"{Pick()}", "2000"], ["snapshot"], ["abandon"], ["remove", "9"]];
            _ = await site.AdminAsync(id, commands[random.Next(commands.Length)]);
        }
    }

    private async Task ResizeAsync(int replicas)
    {
        int[] before = site.Running;
        if (replicas == site.Replicas)
        {
            return;
        }

        site.Replicas = replicas;
        await site.StartAsync([.. site.Wanted.Except(before)]);
        await site.ReachAsync(HealthStatus.Degraded);
        await RollAsync(Shuffle(before.Intersect(site.Wanted)));
        foreach (int id in Shuffle(site.Running.Except(site.Wanted)))
        {
            await RestartAsync(id);
            await site.UntilUnreadyAsync(id, $"{NoMember}|was retired");
            await site.WipeAsync([id], mayLose: false);
        }
    }

    /// <summary>One newcomer is deleted, because two could take a range's quorum with them.</summary>
    private async Task RollGrowthBackAsync()
    {
        await ResizeAsync(3);
        site.Replicas = 5;
        await site.StartAsync(4);
        await (random.Next(2) == 0 ? Ambient.Delay(random.Next(2000)) : site.ReachAsync(HealthStatus.Degraded));
        await site.WipeAsync([4]);
        site.Replicas = 3;
    }

    private async Task KillCoordinatorAsync(int id)
    {
        if (await BeginHealingAsync(id) is { } coordinator)
        {
            await RestartAsync(coordinator);
        }
    }

    private async Task CutLinksAsync(int id)
    {
        _ = await BeginHealingAsync(id);
        site.Links.Block(Links.All);
        await Ambient.Delay(random.Next(3000));
        await RestartAsync(Pick());
        site.Links.Unblock();
    }

    /// <summary>Returns the coordinator at some point of its change, or null if the change was missed or needs a
    /// command.</summary>
    private async Task<int?> BeginHealingAsync(int id)
    {
        int delayMs = random.Next(400);
        await site.WipeAsync([id]);
        await site.StartAsync(id);
        for (int look = 0; look < 200; look++)
        {
            bool[] coordinates = await Task.WhenAll(site.Running.Select(Deployment.CoordinatesAsync));
            await Ambient.Delay(coordinates.Contains(true) ? delayMs : 20);
            if (coordinates.Contains(true))
            {
                return site.Running[Array.IndexOf(coordinates, true)];
            }
        }

        return null;
    }

    private async Task HealWithOneDownAsync()
    {
        await ResizeAsync(5);
        await site.AuditAsync();
        int[] order = Shuffle(site.Running);
        (int down, int wiped) = (order[0], order[1]);
        if (Deployment is HostedDeployment hosts && hosts.Parts.HasFlag(Parts.Store))
        {
            // A range has three replicas, and needs its own majority.
            var ranges = (await hosts.Get<Recipes.ShardedStore>(down).GetMapAsync()).Map.Ranges;
            (down, wiped) = order.SelectMany(id => order.Except([id]), (a, b) => (a, b))
                .First(pair => ranges.All(it => it.Replicas.Count(id => id == pair.a || id == pair.b) < 2));
        }

        await site.Clients.StopAsync(down);
        await site.AuditWritesAsync();
        await site.KillAsync(down);
        await site.AuditWritesAsync();
        int[] before = site.Clients.Acknowledged;
        await HealAsync(wiped);
        string? lack = await site.Clients.FindLackAsync(wiped, before);
        site.Require(lack is null, $"although it is ready, {lack}");
        await Task.WhenAll(site.Clients.Kinds.Select(part => site.WriteAsync(wiped, part)));
        await site.AuditWritesAsync();

        // A restored group that has yet to form has asked for it already.
        await site.StartAsync(site.Running.Contains(down) ? [] : [down]);
    }

    /// <summary>One replica loses its disk. Another is taken for lost, and returns after the recovery.</summary>
    private async Task LoseMajorityAsync(int[] order)
    {
        await ResizeAsync(3);
        order = [.. order.Intersect(site.Running)];
        await Task.WhenAll(order.Select(site.Clients.StopAsync));
        await site.AuditAsync();
        await site.ReachAsync(HealthStatus.Healthy);
        await site.KillAsync(order[1..]);
        await site.WipeAsync([order[1]]);
        await RestartAsync(order[0]);
        bool wasClosed = Deployment.Closed != 0;
        if (wasClosed)
        {
            // The survivor may have closed it first, and a forced recovery gives up what only the others had.
            site.Clients.ForgetSince(((HostedDeployment)Deployment).ClosedAt, Parts.Tenant);
        }

        bool isRecovered = await RecoverAsync();

        // The reply has asked to open the closed group, and to repeat the command.
        site.Require(isRecovered || (wasClosed && await RecoverAsync()), "the recovery fails");
        site.Clients.ForgetCached();
        await site.StartAsync(order[2]);
        await RequireOutsideAsync(order[2]);
        await site.WipeAsync([order[2]]);
        await site.StartAsync(order[1..]);

        Task<bool> RecoverAsync() => site.AdminAsync(order[0], "force-recover", "accept-data-loss");
    }

    private async Task RestoreAsync()
    {
        string file = $"{Deployment.DirectoryOf(1)}-{random.Next()}.backup";
        int[] saved = site.Clients.Acknowledged;
        await site.AuditWritesAsync();
        await site.UntilAsync(async () =>
        {
            string? refusal = (await Record.ExceptionAsync(() => Deployment.BackUpAsync(Pick(), file)))?.Message;
            await (site.Troubles?.FollowAsync(refusal ?? "") ?? Task.CompletedTask);
            return refusal;
        });
        await site.WipeAsync(site.Running);
        await RestoreAsync(file, saved);
    }

    /// <summary>Without advice the cluster begins empty, which is right only if the newest file owes nothing.
    /// </summary>
    private async Task RestoreAdvisedAsync()
    {
        await site.WipeAsync(site.Running, mayLose: false);
        string folder = Path.GetFullPath("../backups", Deployment.DirectoryOf(1));
        string? newest = Directory.Exists(folder) ? Directory.GetFiles(folder, "*.backup").Max() : null;
        if (await Record.ExceptionAsync(() => site.StartOnceAsync(1)) is not { } refusal)
        {
            await site.WipeAsync([1], mayLose: false);
            await RestoreAsync(null, newest is null ? [] : OwedBy(Path.GetFileName(newest)));
            return;
        }

        string file = Regex.Match(refusal.Message, @"RestoreFrom (\S*\.backup)").Groups[1].Value;
        site.Require(file is not "", $"the start advises no backup: {refusal}");
        site.Say($"restore {Path.GetFileName(file)}");
        await RestoreAsync(file, OwedBy(Path.GetFileName(file)));

        int[] OwedBy(string name) => site.OwedAt(
            int.Parse(name.Split('-')[1][1..], null),
            DateTimeOffset.ParseExact(
                name.Split('-')[0], "yyyyMMdd'T'HHmmss'Z'", null, DateTimeStyles.AssumeUniversal));
    }

    internal async Task RestoreAsync(string? file, int[] saved)
    {
        site.Clients.Forget(site.Clients.Acknowledged.Except(saved));
        site.Backup = file;
        await site.RestoreAsync(site.Wanted);
        if (Deployment.Parts.HasFlag(Parts.Farm))
        {
            // Two replicas may both empty the cache, and the second then removes the first new entries too.
            await site.ReachAsync(HealthStatus.Healthy);
            site.Clients.ForgetCached();
        }
    }
}
