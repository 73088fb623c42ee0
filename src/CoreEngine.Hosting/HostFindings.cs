using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Histories;
using CoreEngine.Hosting.Backups;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.Farm;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting;

/// <summary>What a host adds to the engine's <see cref="FindingList"/>.</summary>
internal static class HostFindings
{
    internal const string NotRunning = "The host is starting or stopping.";

    internal static IEnumerable<Finding> Of(Engine engine, EngineService service, IServiceProvider services) =>
        !service.IsRunning ? [new(false, NotRunning)] :
        [
            new(true, FindLoneStartRisk(engine, services.GetRequiredService<HostSettings>())),
            .. services.GetService<LeaderServices>()?.Problems.Select(Finding.Local) ?? [],
            .. services.GetKeyedServices<ServiceMonitor>(KeyedService.AnyKey)
                .Select(static it => new Finding(true, it.Problem)),
            new(true, FindOverdueBackup(services.GetRequiredService<BackupService>())),
        ];

    private static string? FindLoneStartRisk(Engine engine, HostSettings settings)
    {
        if (!settings.BootstrapsAlone || !engine.Host.Roster.HasGroups)
        {
            return null;
        }

        if (engine.Members.Count > 1)
        {
            return "after a lost disk, this replica would start a new cluster unless a member reaches it. Add the "
                + $"other members to {settings.Path}:Peers";
        }

        uint knownBy = engine.Host.Loop.Peers.KnownBy;
        return knownBy == 0 ? null : $"replica {knownBy} has this replica as a member with an earlier data directory. "
            + "Stop whichever of the two is obsolete";
    }

    /// <summary>That check only compares times, so it completes at once.</summary>
    private static string? FindOverdueBackup(BackupService backups) =>
        backups.CheckHealthAsync(new(), default) is { IsCompleted: true } check ? check.Result.Description : null;
}
