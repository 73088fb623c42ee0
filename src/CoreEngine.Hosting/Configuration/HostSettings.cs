using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting.Configuration;

/// <summary>The validated settings of an engine, its groups and its documents.</summary>
internal sealed class HostSettings
{
    /// <summary>The keys beside those of <see cref="EngineOptions"/> and the replicas' addresses.</summary>
    internal static readonly string[] OwnKeys =
    [
        nameof(FormatIfEmpty), nameof(RestoreFrom), nameof(RestoreFromCluster), nameof(AdminTokenFile), nameof(Backups),
        nameof(Delete), nameof(Dropped), nameof(Groups), nameof(Documents), nameof(LoneStartWait),
        HostRole.ClientAddress,
    ];

    private static readonly string[] GroupKeyNames = ["Protocol", "Keys", "HotStuff"];

    private readonly SettingsBinder _binder;
    private readonly IConfigurationSection _section;
    private readonly Dictionary<uint, string> _names = [];
    private int _hotStuffGroups;

    private HostSettings(SettingsBinder binder, IConfigurationSection section, EngineOptions engine, TestReplica? test)
    {
        _binder = binder;
        _section = section;
        Engine = engine;
        Test = test;
        FormatIfEmpty = binder.Get<bool>(section.GetSection(nameof(FormatIfEmpty)));
        RestoreFrom = ReadPath(section.GetSection(nameof(RestoreFrom)));
        RestoreFromCluster = binder.Get<ClusterId?>(section.GetSection(nameof(RestoreFromCluster)));
        LoneStartWait = binder.Get<TimeSpan?>(section.GetSection(nameof(LoneStartWait)))
            ?? Members.Founding.LoneStart.DefaultWait(DurationLimits.Apply(engine));
        binder.Require(LoneStartWait.TotalDays is >= 0 and <= 7, section, nameof(LoneStartWait), "must be 0 to 7d");
        AdminTokenFile = ReadPath(section.GetSection(nameof(AdminTokenFile)));
        (Delete, Dropped) = (ReadNames(nameof(Delete)), ReadNames(nameof(Dropped)));
        IConfigurationSection cluster = section.GetSection(nameof(engine.Cluster));
        bool isNamed = binder.Get<ClusterId>(cluster) == engine.Cluster && !Guid.TryParse(cluster.Value, out _);
        ClusterName = isNamed ? cluster.Value : null;
    }

    private enum ProtocolName
    {
        Raft,
        HotStuff,
    }

    internal string Path => _section.Path;

    internal EngineOptions Engine { get; }

    /// <summary>Null unless a test or a tool has replaced the deployment.</summary>
    internal TestReplica? Test { get; }

    internal bool IsUnderTool => Test?.Tool is not null;

    internal bool FormatIfEmpty { get; }

    /// <summary>Whether the host's environment is Development.</summary>
    internal bool IsDevelopment { get; private init; }

    /// <summary>The name of the group that holds the Data Protection keys, or null.</summary>
    internal string? KeyRing { get; private init; }

    internal string? RestoreFrom { get; }

    internal ClusterId? RestoreFromCluster { get; }

    /// <summary>On an empty disk, this replica would start a cluster without asking another.</summary>
    internal bool BootstrapsAlone =>
        (FormatIfEmpty || RestoreFrom is not null) && Engine is { Peers: [], Join: false, Layout: null }
        && Test is null;

    internal TimeSpan LoneStartWait { get; }

    internal string? AdminTokenFile { get; }

    /// <summary>Null if there are no scheduled backups, as in a test.</summary>
    internal BackupSchedule? Backups { get; private set; }

    /// <summary>The groups, documents and stores to delete at startup.</summary>
    internal string[] Delete { get; }

    /// <summary>The groups, documents and stores that the application has dropped, and not renamed.</summary>
    internal string[] Dropped { get; }

    /// <summary>The groups, documents and stores that it adds, without those that hold none of its data.</summary>
    internal string[] Added { get; private init; } = [];

    /// <summary>The stores that it adds.</summary>
    internal string[] Stores { get; private init; } = [];

    /// <summary>Null if the cluster is configured by its ID.</summary>
    internal string? ClusterName { get; }

    internal Dictionary<string, GroupOptions> Groups { get; } = [];

    internal Dictionary<string, DocumentOptions> Documents { get; } = [];

    /// <summary>Where each group's keys were loaded from, unless they were given in code.</summary>
    internal Dictionary<GroupKeys, string> KeyDirectories { get; } = [];

    internal static HostSettings Read(IHostEnvironment? environment, CoreEngineBuilder builder, TestReplica? test)
    {
        var binder = new SettingsBinder(environment?.ContentRootPath);
        (IConfigurationSection section, var configure) = (builder.Section, builder.Configure);
        StraySettings.Report(binder, builder);
        var reader = new EngineSettings(binder, section);
        EngineOptions engine = test is null ? reader.Read(configure, OwnKeys) : reader.Read(test, configure, OwnKeys);
        bool hasPort = SettingsBinder.IsSet(section.GetSection(HostRole.ClientAddress));
        binder.Require(builder.AllowsClients || !hasPort, section, HostRole.ClientAddress, HostRole.MissingPackage);
        var settings = new HostSettings(binder, section, engine, test)
        {
            IsDevelopment = environment?.IsDevelopment() == true,
            KeyRing = builder.Shared.Find(static it => it.Kind == ServiceKind.Keys)?.Name,
            Added = [.. builder.Names.Except(builder.OwnGroups)],
            Stores = [.. builder.Stores],
        };
        binder.RequireKnownKeys(section.GetSection(nameof(Groups)), builder.Groups.Keys);
        binder.RequireKnownKeys(section.GetSection(nameof(Documents)), builder.Documents.Keys);
        foreach ((string name, var configureGroup) in builder.Groups)
        {
            settings.Groups[name] = settings.ReadGroup(name, configureGroup, builder.HotStuff.GetValueOrDefault(name));
        }

        foreach ((string name, var configureDocument) in builder.Documents)
        {
            settings.Documents[name] = settings.ReadDocument(name, configureDocument);
        }

        foreach ((Type service, string name) in builder.Leaders)
        {
            binder.Require(
                settings.Groups.GetValueOrDefault(name) is { Byzantine: null },
                section,
                $"Groups:{name}",
                $"must be a Raft group that AddGroup adds, because {service.Name} runs on its leader");
        }

        string? added = Array.Find(settings.Delete, builder.Names.Contains);
        binder.Require(added is null, section, nameof(Delete), $"lists '{added}', which the application still adds");
        settings.ValidateCombination();
        settings.ValidateTokens();
        settings.Backups = settings.IsUnderTool ? null : settings.ReadBackups(builder.Backups);
        binder.ThrowIfFailed(section);
        return settings;
    }

    /// <summary>Reports mistakes in the settings that a client shares with the replicas, and does not use.</summary>
    /// <remarks>Any name may be a group's, because a client need not add them all.</remarks>
    internal static void ValidateUnused(SettingsBinder binder, IConfigurationSection section)
    {
        _ = binder.Get<bool>(section.GetSection(nameof(FormatIfEmpty)));
        _ = binder.Get<TimeSpan>(section.GetSection(nameof(LoneStartWait)));
        _ = binder.Bind(section.GetSection(nameof(Backups)), new BackupSchedule());
        foreach (IConfigurationSection group in binder.Children(section.GetSection(nameof(Groups))))
        {
            _ = binder.Get<ProtocolName>(group.GetSection("Protocol"));
            _ = binder.Bind(group, GroupOptions.Raft() with { }, GroupKeyNames);
            _ = binder.Bind(group.GetSection("HotStuff"), new HotStuffOptions());
        }

        foreach (IConfigurationSection document in binder.Children(section.GetSection(nameof(Documents))))
        {
            _ = binder.Bind(document, new DocumentOptions { Number = 1 });
        }
    }

    /// <summary>Stored data depends on this function. Bit 30 keeps the result apart from IDs set by hand.</summary>
    internal static uint IdOf(string name) =>
        BinaryPrimitives.ReadUInt32BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name))) >> 2 | 1u << 30;

    private string[] ReadNames(string key) =>
        [.. _binder.Children(_section.GetSection(key)).Select(_binder.Get<string>).OfType<string>()];

    private GroupOptions ReadGroup(
        string name, Func<GroupOptions, GroupOptions>? configure, Func<HotStuffOptions, HotStuffOptions>? tune)
    {
        IConfigurationSection section = _section.GetSection($"Groups:{name}");
        bool isHotStuff = _binder.Get<ProtocolName>(section.GetSection("Protocol")) == ProtocolName.HotStuff;
        GroupOptions options = ReadProtocol(section, isHotStuff) with { Group = IdOf(name) };
        options = _binder.Configure(section, _binder.Bind(section, options, GroupKeyNames), configure);
        _binder.Require(
            ((IConfigurable)options).IsFromHost || options.Group != GroupOptions.Raft().Group,
            section,
            nameof(options.Group),
            "is discarded, because the group's callback returns new GroupOptions. Return 'options with { ... }' "
            + "instead, or copy options.Group. If the group has already run this way, its ID is 1: keep that with "
            + "'options with { Group = 1 }'");
        if (Test is not null)
        {
            options = TestReplica.Adapt(options, isHotStuff || SettingsBinder.IsSet(section.GetSection("Keys")));
        }
        else if (isHotStuff || options.Byzantine is not null)
        {
            _hotStuffGroups++;
            options = tune is not null && options.Byzantine is { } it
                ? options with { Byzantine = _binder.Configure(section.GetSection("HotStuff"), it, tune) }
                : options;
        }
        else
        {
            _binder.Require(tune is null, section, "Protocol", "must be HotStuff, because of ConfigureHotStuff");
        }

        Claim(options.Group, name, section.GetSection(nameof(options.Group)));
        _binder.Require(
            options.Shard is not { } shard || (shard >= 0 && shard < Engine.Shards),
            section,
            nameof(options.Shard),
            $"must be at least 0 and less than Shards ({Engine.Shards})");
        _binder.Validate(section, () => OptionsCheck.Verify(name, options));
        if (options.Byzantine is { } hotStuff)
        {
            _binder.Require(
                Engine.TransportSecurity is not null || hotStuff.AllowUnauthenticatedPeers,
                _section,
                nameof(Engine.TransportSecurity),
                "is required for HotStuff, or one member could pose as the others");
            HotStuffOptions others = hotStuff with { AllowUnauthenticatedPeers = true };
            _binder.Validate(section, () => options.Factory.Validate(Engine, options with { Byzantine = others }));
        }

        return options;
    }

    private GroupOptions ReadProtocol(IConfigurationSection section, bool isHotStuff)
    {
        IConfigurationSection tuning = section.GetSection("HotStuff");
        _binder.Require(isHotStuff || !SettingsBinder.IsSet(tuning), section, "HotStuff", "needs Protocol: HotStuff");
        HotStuffOptions hotStuff = _binder.Bind(tuning, new HotStuffOptions());
        if (Test is not null)
        {
            return GroupOptions.Raft();
        }

        string? directory = ReadPath(section.GetSection("Keys"));
        _binder.Require(
            directory is not null || !isHotStuff, section, "Keys", "is required: a directory from 'coreengine keys'");
        try
        {
            if (directory is not null && Engine.Replica > 0)
            {
                GroupKeys keys = KeyFiles.Load(directory, Engine.Replica);
                KeyDirectories[keys] = directory;
                return isHotStuff ? GroupOptions.HotStuff(keys, hotStuff) : GroupOptions.Raft(keys);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            _binder.Fail(section.GetSection("Keys"), $"cannot be loaded: {error.Message}");
        }

        return GroupOptions.Raft();
    }

    private DocumentOptions ReadDocument(string name, Func<DocumentOptions, DocumentOptions>? configure)
    {
        IConfigurationSection section = _section.GetSection($"Documents:{name}");
        DocumentOptions options = _binder.Bind(section, new DocumentOptions { Number = IdOf(name) });
        options = _binder.Configure(section, options, configure);
        Claim(options.Number, name, section.GetSection(nameof(options.Number)));
        _binder.Require(options.Number > 0, section, nameof(options.Number), "must be 1 or more");
        _binder.Validate(section, () => OptionsCheck.Verify(name, options with { Number = 1 }));
        return options;
    }

    private BackupSchedule? ReadBackups(Func<BackupSchedule, BackupSchedule>? configure)
    {
        IConfigurationSection section = _section.GetSection(nameof(Backups));
        BackupSchedule schedule = _binder.Bind(section, new BackupSchedule());
        schedule = _binder.Configure(section, schedule, configure);
        string? directory = FullPath(section.GetSection(nameof(schedule.Directory)), schedule.Directory);
        int targets = new object?[] { directory, schedule.Upload, schedule.UploadAs }.OfType<object>().Count();
        bool isOn = targets > 0;

        // An empty Directory turns backups off for one replica of several that share their settings.
        bool isWanted = section["Directory"] is null && (SettingsBinder.IsSet(section) || configure is not null);
        _binder.Require(
            isOn ? targets == 1 : !isWanted,
            section,
            nameof(schedule.Directory),
            "is required, unless Upload or UploadAs is set in code; set only one of them");
        _binder.Require(
            schedule.Interval.TotalSeconds is >= 1 and <= 30 * 86_400, section, "Interval", "must be from 1s to 30d");
        _binder.Require(schedule.Keep > 0, section, nameof(schedule.Keep), "must be 1 or more");
        return isOn && Test is null ? schedule with { Directory = directory } : null;
    }

    private string? ReadPath(IConfigurationSection setting) => FullPath(setting, _binder.Get<string>(setting));

    private string? FullPath(IConfigurationSection setting, string? text) =>
        (Test is null ? _binder.FullPath(setting, text) : _binder.UncheckedPath(text)) is [_, ..] path ? path : null;

    private void Claim(uint id, string name, IConfigurationSection setting)
    {
        if (!_names.TryAdd(id, name))
        {
            _binder.Fail(setting, $"is {id}, which is also the ID of '{_names[id]}'; set an ID for the newer of them");
        }
    }

    private void ValidateTokens()
    {
        try
        {
            _ = AdminTokenFile is null || Test is not null ? null : SecretFile.ReadTokens(AdminTokenFile);
        }
        catch (IOException error)
        {
            _binder.Fail(_section.GetSection(nameof(AdminTokenFile)), $"cannot be used: {error.Message}");
        }
    }

    private void ValidateCombination()
    {
        _binder.Require(
            Engine.Cluster is not null || (!FormatIfEmpty && RestoreFrom is null),
            _section,
            nameof(Engine.Cluster),
            "is required to format or restore: a name or ID that all replicas share");
        if (_hotStuffGroups > 0)
        {
            const string Error = "cannot be used with HotStuff, where a wiped replica could vote again with its old "
                + "key; prepare the directory once with the coreengine tool";
            _binder.Require(Engine.Layout is null, _section, "Replicas", $"{Error}, and list the members in Peers");
            _binder.Require(!FormatIfEmpty, _section, nameof(FormatIfEmpty), Error);
            _binder.Require(RestoreFrom is null, _section, nameof(RestoreFrom), Error);
            _binder.Require(
                _hotStuffGroups == Groups.Count && Documents.Count == 0,
                _section,
                nameof(Groups),
                "mixes HotStuff with Raft groups or documents; an engine can run only one kind");
        }
    }
}
