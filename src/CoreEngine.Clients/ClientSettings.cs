using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Configuration;
using CoreEngine.IO;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Settings;
using CoreEngine.Shards;
using Microsoft.Extensions.Configuration;

namespace CoreEngine.Clients;

/// <summary>What a client takes from the section that it shares with the replicas.</summary>
/// <param name="Timeout">How long a call waits for a replica, and is repeated.</param>
internal sealed record ClientSettings(ClusterId Cluster, EndPoint[] Replicas, TransportSecurity? Tls, TimeSpan Timeout)
{
    private const string Key = HostRole.ClientAddress;
    private const string Expected = "a host and port, such as node{id}:7102 or shop-{n}.shop-peers:7102";
    private const string NeedsTls = "is required because ClientAddress is not a loopback address, even with "
        + "TrustedNetwork; set CertificateFile, KeyFile and TrustFile";

    private const string NeedsOwnFiles = "names the replicas' files, but a client has no ID; set CertificateFile and "
        + "KeyFile to a client's, which 'coreengine certificates --client' issues";

    /// <summary>Without TLS, any user of this machine may be the replica.</summary>
    internal bool IsTrusted { get; private init; }

    /// <exception cref="Microsoft.Extensions.Options.OptionsValidationException">Lists the mistakes.</exception>
    internal static ClientSettings Read(SettingsBinder binder, CoreEngineBuilder builder, string hostName)
    {
        IConfigurationSection section = builder.Section;
        StraySettings.Report(binder, builder);
        HostSettings.ValidateUnused(binder, section);
        var reader = new EngineSettings(binder, section);
        EngineOptions options = reader.ReadTuning(builder.Configure, HostSettings.OwnKeys);
        Peer[] peers = [.. reader.ReadPeers(), .. options.Peers];
        int count = binder.Get<int>(section.GetSection("Replicas"));
        binder.Require(count is >= 0 and <= Limits.ReplicasMax, section, "Replicas", ClusterLayout.ExplainCount(count));
        uint[] ids = count is > 0 and <= Limits.ReplicasMax
            ? [.. Enumerable.Range(1, count).Select(static id => (uint)id)]
            : [.. peers.Select(static peer => peer.Replica)];
        EndPoint[] replicas = ReadAddresses(binder, section, ids);
        binder.Require(options.Cluster is not null, section, "Cluster", "is required: the replicas' name or ID");
        binder.Require(
            options.TransportSecurity is not null || replicas.All(IsLoopback), section, "TransportSecurity", NeedsTls);
        binder.Require(options.ProposalTimeout > TimeSpan.Zero, section, "ProposalTimeout", "must be positive");
        string[] conflicts =
            [.. FindReplica(binder, section, options with { Peers = peers }, hostName), .. FindReplicaOnly(builder)];
        binder.Require(conflicts is [], section, "Replica", $"is 'none', but {string.Join("; and ", conflicts)}");
        bool hasReplicaFiles = options.TransportSecurity is { } files
            && $"{files.CertificateFile}{files.KeyFile}" is var paths && ClusterLayout.Expand(paths, 1) != paths;
        binder.Require(!hasReplicaFiles, section, "TransportSecurity", NeedsOwnFiles);
        TransportSecurity? tls = hasReplicaFiles ? null : reader.FindFiles(options.TransportSecurity);
        binder.Require(
            tls is null or { ReloadEvery.TotalSeconds: >= 0.1 and <= 86_400 },
            section,
            "TransportSecurity:ReloadEvery",
            "must be from 100ms to 1d");
        binder.ThrowIfFailed(section);
        return new(options.Cluster!.Value, replicas, tls, DurationLimits.Apply(options).ProposalTimeout)
        {
            IsTrusted = options.TrustedNetwork,
        };
    }

    /// <returns>Where a replica listens for clients, or null if it does not.</returns>
    internal static IPEndPoint? ReadListen(IConfigurationSection section, HostSettings settings)
    {
        var binder = new SettingsBinder(null);
        if (binder.Get<string>(section.GetSection(Key)) is not { } pattern || settings.Test is not null)
        {
            return null;
        }

        EndPoint? address = AddressText.ParseRemote(ClusterLayout.Expand(pattern, settings.Engine.Replica));
        binder.Require(address is not null, section, Key, AddressText.Explain(pattern, Expected));
        binder.Require(
            address is null || IsLoopback(address) || settings.Engine.TransportSecurity is not null,
            section,
            "TransportSecurity",
            NeedsTls);
        binder.Require(
            settings.Groups.Values.All(static group => group.Byzantine is null),
            section,
            Key,
            "cannot be used with HotStuff, because a client would have to trust one replica; remove it");
        binder.ThrowIfFailed(section);
        IPAddress any = Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        return address as IPEndPoint
            ?? new(IsLoopback(address!) ? IPAddress.Loopback : any, ((DnsEndPoint)address!).Port);
    }

    /// <param name="replica">The ID that the certificate must name, or <see cref="PeerName.Client"/>.</param>
    /// <exception cref="CredentialException">The files are unusable.</exception>
    internal static CredentialStore? OpenCredentials(
        TransportSecurity? tls, ClusterId cluster, uint replica, Action<LogEvent, string> log) => tls is null
        ? null
        : new(new(tls.CertificateFile, tls.KeyFile, tls.TrustFile), cluster, replica, tls.ReloadEvery, log);

    private static bool IsLoopback(EndPoint address) => address is IPEndPoint numeric
        ? MemberAddress.IsLoopback(numeric)
        : AddressText.IsLocalhost((DnsEndPoint)address);

    /// <summary>An address without a placeholder stands for all replicas, so it may be tried once for each.</summary>
    private static EndPoint[] ReadAddresses(SettingsBinder binder, IConfigurationSection section, uint[] ids)
    {
        string pattern = binder.Get<string>(section.GetSection(Key)) ?? "";
        bool isShared = ClusterLayout.Expand(pattern, 1) == pattern;
        List<EndPoint> addresses = [];
        foreach (uint id in isShared && ids is [] ? [1, 2, 3] : ids.Distinct())
        {
            if (AddressText.ParseRemote(ClusterLayout.Expand(pattern, id)) is not { } address
                || MemberAddress.IsWildcard(address))
            {
                const string Target = $"where to reach the replicas: {Expected}";
                binder.Fail(
                    section.GetSection(Key),
                    pattern is "" ? $"is required on a client: {Target}" : AddressText.Explain(pattern, Target));
                return [];
            }

            addresses.Add(address);
        }

        binder.Require(addresses is not [], section, "Replicas", $"is required, because {Key} has a placeholder");
        return [.. addresses];
    }

    /// <summary>A replica that ran as a client would report ready without voting.</summary>
    private static IEnumerable<string> FindReplica(
        SettingsBinder binder, IConfigurationSection section, EngineOptions options, string hostName)
    {
        uint[] named =
        [
            .. new ClusterLayout(0, section["Address"] ?? "").ReplicasOn(hostName),
            .. options.Peers.Where(peer => ClusterLayout.IsOn(peer, hostName)).Select(static peer => peer.Replica),
        ];
        if (named is [var id] && !"localhost".Equals(hostName, StringComparison.OrdinalIgnoreCase))
        {
            yield return $"'{hostName}' is the host of replica {id}. Remove the setting, or rename a client's host";
        }

        if (binder.UncheckedPath(options.Directory) is [_, ..] directory && PilotedStart.IsFormatted(directory))
        {
            yield return $"{directory} is a replica's data directory. Remove the setting, or clear Directory for a "
                + "client that runs beside a replica";
        }
    }

    private static IEnumerable<string> FindReplicaOnly(CoreEngineBuilder builder)
    {
        string[] all =
        [
            .. builder.ReplicaOnly,
            .. builder.Groups.Keys
                .Where(name => builder.HotStuff.ContainsKey(name) || "HotStuff".Equals(
                    builder.Section[$"Groups:{name}:Protocol"]?.Trim(), StringComparison.OrdinalIgnoreCase))
                .Select(static name => $"the HotStuff group '{name}', because it would have to trust one replica"),
        ];
        string remedy = $"Add these only if the setting {builder.Section.Path}:Replica is not 'none'";
        return all is [] ? [] : [$"a client cannot use {string.Join(", nor ", all)}. {remedy}"];
    }
}
