using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace CoreEngine.Hosting;

/// <summary>Adds groups and documents to a hosted engine. Each one's ID is derived from its name.</summary>
public sealed class CoreEngineBuilder
{
    private readonly Dictionary<Type, ServiceDescriptor> _defaults = [];

    internal CoreEngineBuilder(
        IServiceCollection services, IConfiguration configuration, Func<EngineOptions, EngineOptions>? configure)
    {
        (Services, Configure) = (services, configure);
        Section = configuration as IConfigurationSection ?? configuration.GetSection(StrayName.Product);
        Root = configuration is IConfigurationSection ? null : configuration;
    }

    /// <summary>The host's services.</summary>
    public IServiceCollection Services { get; }

    internal IConfigurationSection Section { get; }

    /// <summary>The configuration around <see cref="Section"/>. Null if the application chose the section.</summary>
    internal IConfiguration? Root { get; }

    internal Func<EngineOptions, EngineOptions>? Configure { get; }

    internal bool AllowsClients { get; set; }

    internal List<SharedService> Shared { get; } = [];

    /// <summary>Says of each registration that a client cannot have why that is so.</summary>
    internal List<string> ReplicaOnly { get; } = [];

    internal Dictionary<string, Func<GroupOptions, GroupOptions>?> Groups { get; } = [];

    internal Dictionary<string, Func<DocumentOptions, DocumentOptions>?> Documents { get; } = [];

    internal Dictionary<string, Func<HotStuffOptions, HotStuffOptions>> HotStuff { get; } = [];

    internal Func<BackupSchedule, BackupSchedule>? Backups { get; private set; }

    internal HashSet<(Type Service, string Group)> Leaders { get; } = [];

    internal HashSet<string> Names { get; } = [];

    internal List<string> Stores { get; } = [];

    /// <summary>The groups of the host's own services, whose state may be lost.</summary>
    internal List<string> OwnGroups { get; } = [];

    /// <summary>Adds a group. Inject it as <see cref="IGroup{TMachine}"/>, with its name as the service key if several
    /// groups have this type.</summary>
    /// <typeparam name="TMachine">The state machine. The container creates it as a singleton keyed by the name, unless
    /// one is registered already, and disposes it after the engine.</typeparam>
    /// <param name="name">The permanent name, equal on all replicas.</param>
    /// <param name="configure">Changes the options read from <c>Groups:name</c>.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    public CoreEngineBuilder AddGroup<[DynamicallyAccessedMembers(
        DynamicallyAccessedMemberTypes.PublicConstructors)] TMachine>(
        string name, Func<GroupOptions, GroupOptions>? configure = null)
        where TMachine : class, IStateMachine
    {
        bool hasMethods = new[] { typeof(ReplicatedClass), typeof(ReplicatedDatabase), typeof(ReplicatedOutbox) }
            .Any(typeof(TMachine).IsSubclassOf);
        AddGroup<TMachine>(name, configure, hasMethods ? ServiceKind.Group : null);
        return this;
    }

    /// <summary>Changes a HotStuff group's options in code, for example to set
    /// <see cref="HotStuffOptions.ValidateCommand"/>. The host does not start if the group uses Raft, except with the
    /// in-memory engine for tests, which ignores these options.</summary>
    /// <param name="name">A group that has been added.</param>
    /// <param name="configure">Changes the options read from <c>Groups:name:HotStuff</c>.</param>
    /// <exception cref="ArgumentException">There is no such group, or this was already called for it.</exception>
    public CoreEngineBuilder ConfigureHotStuff(string name, Func<HotStuffOptions, HotStuffOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        return Groups.ContainsKey(name) && HotStuff.TryAdd(name, configure)
            ? this
            : throw new ArgumentException($"Call this once for '{name}', after adding that group.", nameof(name));
    }

    /// <summary>Adds a document. Inject it as <see cref="HostedDocument"/>, with its name as the service key if there
    /// are several.</summary>
    /// <param name="name">The permanent name, equal on all replicas.</param>
    /// <param name="configure">Changes the options read from <c>Documents:name</c>.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    public CoreEngineBuilder AddDocument(string name, Func<DocumentOptions, DocumentOptions>? configure = null)
    {
        RequireUnused(name);
        Documents.Add(name, configure);
        ReplicaOnly.Add($"the document '{name}', whose changes need a local disk (a LocalDocument does not)");
        Add(name, provider => new HostedDocument(provider, name));
        return this;
    }

    /// <summary>Runs a background service on the instance that leads a Raft group. It never stops the host.</summary>
    /// <typeparam name="TService">The container creates it for each run, in a scope of its own.</typeparam>
    /// <param name="group">A group that is added here. Null uses a built-in one, which has no state.</param>
    public CoreEngineBuilder AddLeaderService<[DynamicallyAccessedMembers(
        DynamicallyAccessedMemberTypes.PublicConstructors)] TService>(string? group = null)
        where TService : class, ILeaderService
    {
        const string Default = LeaderServices.DefaultGroup;
        if (group is null && !Groups.ContainsKey(Default))
        {
            AddOwnGroup(Default, static () => new NoState());
        }

        _ = Leaders.Add((typeof(TService), group ?? Default));
        Services.TryAddScoped<TService>();
        if (Services.All(static it => it.ServiceType != typeof(LeaderServices)))
        {
            Services.AddSingleton(provider => new LeaderServices(provider, Leaders))
                .AddReplicaService(static provider => provider.GetRequiredService<LeaderServices>());
        }

        return this;
    }

    /// <summary>Schedules backups in code. The <c>Backups</c> section alone is enough for a directory.</summary>
    /// <param name="configure">Changes the schedule read from <c>Backups</c>. It replaces an earlier one.</param>
    public CoreEngineBuilder ScheduleBackups(Func<BackupSchedule, BackupSchedule> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        Backups = configure;
        return this;
    }

    /// <param name="kind">What the group is to a client; null if a client cannot use it.</param>
    internal void AddGroup<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TMachine>(
        string name, Func<GroupOptions, GroupOptions>? configure, ServiceKind? kind)
        where TMachine : class, IStateMachine
    {
        RequireUnused(name);
        Groups.Add(name, configure);
        Services.TryAddKeyedSingleton<TMachine>(name);
        Services.AddKeyedSingleton(name, (provider, _) => HostedGroup.Open<TMachine>(provider, name));
        Add(name, provider => provider.GetRequiredKeyedService<HostedGroup>(name).Group);
        Add(name, provider => provider.Client()?.Group<TMachine>(name)
            ?? provider.GetRequiredKeyedService<Group>(name).As<TMachine>());
        if (kind is { } shared)
        {
            Shared.Add(new(shared, name));
        }
        else
        {
            ReplicaOnly.Add($"the group '{name}', because only the methods of a [Replicated] class can be sent to a "
                + $"replica, and {typeof(TMachine).Name} is none");
        }
    }

    /// <summary>Registers a group only by its key, so that an application with one group can still inject that as
    /// <see cref="Group"/>.</summary>
    internal void AddOwnGroup<TMachine>(
        string name, Func<TMachine> create, Func<GroupOptions, GroupOptions>? configure = null)
        where TMachine : class, IStateMachine
    {
        RequireUnused(name);
        Groups.Add(name, configure);
        _ = Names.Add(name);
        OwnGroups.Add(name);
        Services.AddKeyedSingleton(name, (_, _) => create())
            .AddKeyedSingleton(name, (provider, _) => HostedGroup.Open<TMachine>(provider, name))
            .AddKeyedSingleton(name, static (all, key) => all.GetRequiredKeyedService<HostedGroup>(key).Group);
    }

    internal void RequireUnused(string name)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        if (Groups.Keys.Concat(Documents.Keys).Contains(name, StringComparer.OrdinalIgnoreCase))
        {
            throw new ArgumentException(
                $"A group or document named '{name}' was already added. Names must differ in more than case.",
                nameof(name));
        }
    }

    internal void Add<T>(string name, Func<IServiceProvider, T> create)
        where T : class
    {
        _ = Names.Add(name);
        Services.AddKeyedSingleton(name, (provider, _) => create(provider));

        // The last registration is the default. One that the application made stays among the services of its type.
        _ = _defaults.Remove(typeof(T), out ServiceDescriptor? earlier) && Services.Remove(earlier);
        Services.Add(_defaults[typeof(T)] = ServiceDescriptor.Singleton(provider => earlier is null
            ? provider.GetRequiredKeyedService<T>(name)
            : throw new InvalidOperationException(
                $"Several services have the type {typeof(T)}. Choose one with [FromKeyedServices(\"{name}\")].")));
    }
}
