using System;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using CoreEngine.IO;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Shards;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>Ties the engine to the host's lifetime.</summary>
/// <remarks>The engine and groups open when they are first resolved, so that any constructor can take them. That blocks
/// on the local disk, once, and for a moment before a lone replica bootstraps.</remarks>
internal sealed class EngineService(IServiceProvider services) : IHostedLifecycleService
{
    private Engine? _engine;

    internal Group[] Groups { get; private set; } = [];

    internal HostedDocument[] Documents { get; private set; } = [];

    internal bool ChecksEndpoints { get; set; }

    internal ShardedStore[] Stores { get; private set; } = [];

    internal LockProvider[] Locks { get; private set; } = [];

    internal bool IsRunning { get; private set; }

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        HostSettings settings = services.GetRequiredService<HostSettings>();
        if (settings.IsUnderTool)
        {
            return Task.CompletedTask;
        }

        _engine = services.GetRequiredService<Engine>();
        _engine.Host.ClusterName = settings.ClusterName;
        Groups = [.. settings.Groups.Keys.Select(services.GetRequiredKeyedService<Group>)];
        Documents = [.. settings.Documents.Keys.Select(services.GetRequiredKeyedService<HostedDocument>)];
        Stores = [.. services.GetKeyedServices<ShardedStore>(KeyedService.AnyKey)];

        // Providers expire the sessions of dead holders, so they must run even if nobody here takes a lock.
        Locks = [.. Groups.Select(group => services.GetKeyedService<LockProvider>(group.Name)).OfType<LockProvider>()];
        _engine.Host.Histories.Declared = () => DeclaredHistories.Of(_engine, this, services);
        _engine.Host.Documents.Spares!.IsEager = true;
        _engine.Findings.Added = () => HostFindings.Of(_engine, this, services);
        _engine.Findings.AskExcuses = async up => (await Rollout.AskAsync(_engine, up).ConfigureAwait(false)).Excuse;
        Rollout.Serve(_engine);
        IsRunning = true;
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Endpoints are built on first use. An unprotected one must stop the start instead.</summary>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _ = ChecksEndpoints ? services.GetRequiredService<EndpointDataSource>().Endpoints : null;
        ILogger logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
        HostSettings settings = services.GetRequiredService<HostSettings>();
        return settings.IsUnderTool ? Task.CompletedTask
            : new Leftovers(_engine!, settings).HandleAsync(logger, cancellationToken);
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        IsRunning = false;
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Requests have drained by now. Disposal transfers leadership and has its own timeout.</summary>
    /// <remarks>Locks are freed first, because singletons that hold them are disposed only after this.</remarks>
    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        await Task.WhenAll(Locks.Select(locks => locks.StopAsync(cancellationToken))).ConfigureAwait(false);
        await (_engine?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
    }

    internal static Engine OpenEngine(HostSettings settings, ILoggerFactory loggers) =>
        Ambient.Block(Task.Run(() => OpenUnlessRenamedAsync(settings, loggers)));

    private static async Task<Engine> OpenUnlessRenamedAsync(HostSettings settings, ILoggerFactory loggers)
    {
        Engine engine = await OpenEngineAsync(settings, loggers).ConfigureAwait(false);
        if (await new Leftovers(engine, settings).FindRenameAsync().ConfigureAwait(false) is not { } objection)
        {
            return engine;
        }

        await engine.DisposeAsync().ConfigureAwait(false);
        throw new EngineOpenException(objection);
    }

    private static async Task<Engine> OpenEngineAsync(HostSettings settings, ILoggerFactory loggers)
    {
        EngineOptions options = settings.Engine with { LoggerFactory = settings.Engine.LoggerFactory ?? loggers };
        ILogger logger = loggers.CreateLogger(HostingLog.Category);
        if (settings.Test is { } test)
        {
            await test.RestoreAsync(options, settings.KeyRing).ConfigureAwait(false);
            return await Engine.OpenAsync(options).ConfigureAwait(false);
        }

        bool isFormatted = PilotedStart.IsFormatted(options.Directory);
        if (isFormatted && settings.RestoreFrom is { } backup)
        {
            logger.RestoreSkipped(backup, options.Directory);
        }

        if (options.Layout is not null)
        {
            return await OpenPilotedAsync(settings, options, logger).ConfigureAwait(false);
        }

        if (!isFormatted)
        {
            await InitializeAsync(settings, options, logger).ConfigureAwait(false);
        }

        Engine engine = await Engine.OpenAsync(options).ConfigureAwait(false);
        Roster roster = engine.Host.Roster;
        if (!settings.BootstrapsAlone || roster.HasGroups
            || !await LoneStart.HasClusterAsync(options, roster.Record, engine.Host.Loop.Peers, settings.LoneStartWait)
                .ConfigureAwait(false))
        {
            return engine;
        }

        await engine.DisposeAsync().ConfigureAwait(false);
        if (settings.RestoreFrom is not null)
        {
            throw new EngineOpenException(
                $"Replica {options.Replica} was restored while a member of its former cluster is running. Stop all "
                + $"old replicas first. To rejoin them instead, remove RestoreFrom and empty {options.Directory}.");
        }

        logger.JoinsInstead(options.Replica);
        return await Engine.OpenAsync(options with { Join = true }).ConfigureAwait(false);
    }

    private static Task<Engine> OpenPilotedAsync(HostSettings settings, EngineOptions options, ILogger logger) =>
        new PilotedStart(options)
        {
            Wait = settings.LoneStartWait,
            LossRemedy = settings.FormatIfEmpty || settings.IsDevelopment ? null
                : $"set {settings.Path}:FormatIfEmpty to true",
            Restore = settings.RestoreFrom is null ? null : () => InitializeAsync(settings, options, logger),
            Backups = (
                settings.Backups?.Directory,
                file => $"start each with it, such as with --{settings.Path}:RestoreFrom {file}"),
        }.OpenAsync(CancellationToken.None);

    /// <summary>Either way the directory gets a new incarnation ID. Raft members accept it only while they all
    /// bootstrap, so a wiped replica cannot vote.</summary>
    private static async Task InitializeAsync(HostSettings settings, EngineOptions options, ILogger logger)
    {
        if (settings.RestoreFrom is { } path)
        {
            using FileStream backup = File.Exists(path) ? File.OpenRead(path) : throw new FileNotFoundException(
                $"{settings.Path}:RestoreFrom names {path}, which is not a readable file. Correct the path, or mount "
                + "the volume that holds the backup. Nothing was restored or formatted.",
                path);
            _ = await Engine.RestoreAsync(backup, options, settings.RestoreFromCluster).ConfigureAwait(false);
            logger.Restored(options.Directory, path);
        }
        else if (settings.FormatIfEmpty)
        {
            Engine.Format(
                options.Directory, options.Cluster!.Value, options.Replica, options.SegmentBytes, options.Shards);
            logger.Formatted(options.Directory, options.Replica, options.Cluster.Value);
        }
        else
        {
            string remedy = settings.Groups.Values.Any(static group => group.Byzantine is not null)
                ? "If the directory is lost, the replica needs a new key, which 'coreengine admin replace' approves. "
                    + "For that or a first start,"
                : $"Otherwise set {settings.Path}:FormatIfEmpty to true, or";
            throw new EngineOpenException(
                $"The data directory {options.Directory} is not formatted. If this replica has run before, check that "
                + $"its volume is mounted. {remedy} run '{options.FormatCommand}"
                + $"{(options.Cluster is null ? " --cluster ID" : "")}'.");
        }
    }
}
