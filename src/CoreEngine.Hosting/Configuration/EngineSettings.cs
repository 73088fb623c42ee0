using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Reads <see cref="EngineOptions"/> from a section that all replicas can share.</summary>
internal sealed class EngineSettings(SettingsBinder binder, IConfigurationSection section)
{
    internal static readonly string[] AddressKeys = ["Peers", "Replicas", "Address"];

    private static readonly IPEndPoint NoListen = new(IPAddress.Loopback, 0);

    internal EngineOptions Read(Func<EngineOptions, EngineOptions>? configure, params string[] otherKeys)
    {
        var options = new EngineOptions { Replica = 0, Directory = "", Listen = NoListen, Peers = [.. ReadPeers()] };
        options = Bind(options, otherKeys);
        options = ApplyLayout(binder.Configure(section, options, configure, [.. otherKeys, "Replicas", "Address"]));
        binder.Require(options.Replica > 0, section, "Replica", "is required: this replica's ID, from 1");
        binder.Require(options.Directory is not "", section, "Directory", "is required: this replica's data directory");
        binder.Require(
            options.Peers.Count > 0 || binder.HasFailed(section.GetSection("Peers")),
            section,
            "Peers",
            """is required: each replica's ID and address, such as { "1": "localhost:7101" } for a cluster of one"""
            + "; or set Replicas and Address");
        options = SeparateSelf(options) with
        {
            Directory = binder.FullPath(section.GetSection("Directory"), options.Directory),
            TransportSecurity = FindFiles(options.TransportSecurity),
        };
        RequireReachable(options);
        binder.Validate(section, () => OptionsCheck.Verify(DurationLimits.Apply(options)));
        return options;
    }

    /// <summary>Keeps the tuning, and still reports mistakes in it.</summary>
    internal EngineOptions Read(TestReplica test, Func<EngineOptions, EngineOptions>? configure, string[] otherKeys)
    {
        EngineOptions options = test.Adapt(ReadTuning(configure, otherKeys));
        binder.Validate(section, () => OptionsCheck.Verify(DurationLimits.Apply(options)));
        return options;
    }

    /// <summary>Reads all but the replicas' addresses, and accepts a client's settings.</summary>
    internal EngineOptions ReadTuning(Func<EngineOptions, EngineOptions>? configure, string[] otherKeys)
    {
        var options = new EngineOptions { Replica = 1, Directory = "", Listen = NoListen };
        string[] skipped = HostRole.IsClient(section) ? [nameof(options.Replica)] : [];
        options = Bind(options, [.. otherKeys, .. skipped]);
        return binder.Configure(section, options, configure, [.. otherKeys, .. skipped, .. AddressKeys]);
    }

    /// <summary>Makes the paths absolute, and reports missing files.</summary>
    internal TransportSecurity? FindFiles(TransportSecurity? tls) => tls is null ? null : tls with
    {
        CertificateFile = FindFile(nameof(tls.CertificateFile), tls.CertificateFile),
        KeyFile = FindFile(nameof(tls.KeyFile), tls.KeyFile),
        TrustFile = FindFile(nameof(tls.TrustFile), tls.TrustFile),
    };

    private EngineOptions ApplyLayout(EngineOptions options)
    {
        (IConfigurationSection count, IConfigurationSection address) =
            (section.GetSection("Replicas"), section.GetSection("Address"));
        if (!SettingsBinder.IsSet(count) && !SettingsBinder.IsSet(address))
        {
            return options;
        }

        const string Conflict = "cannot be used with Replicas and Address, which take its place; remove it";
        binder.Require(options.Peers is [], section, nameof(options.Peers), Conflict);
        binder.Require(!options.Join, section, nameof(options.Join), Conflict);
        binder.Require(options.Advertise is null, section, nameof(options.Advertise), Conflict);
        binder.Require(options.Cluster is not null, section, "Cluster", "is required: a name that all replicas share");
        var layout = new ClusterLayout(binder.Get<int>(count), binder.Get<string>(address) ?? "");
        uint self = layout.Identify(
            options.Replica, Dns.GetHostName(), (key, error) => binder.Fail(section.GetSection(key), error));

        // Everything else depends on the ID.
        binder.ThrowIfFailed(section);
        return layout.Expand(options with { Replica = self, Peers = layout.PeersWith(self) });
    }

    private void RequireReachable(EngineOptions options)
    {
        IPEndPoint? remote = options.Peers.Select(static peer => peer.EndPoint).Prepend(options.Listen)
            .OfType<IPEndPoint>().FirstOrDefault(static address => !MemberAddress.IsLoopback(address));
        (string key, string remedy) = options.FabricProviderInUse switch
        {
            "shm" => (nameof(options.FabricProvider), "the default, shm, stays on one machine"),
            not null => (nameof(options.TrustedNetwork), "the fabric transport does not encrypt data"),
            _ => (
                nameof(options.TransportSecurity),
                "set CertificateFile, KeyFile and TrustFile, or set TrustedNetwork to allow plaintext"),
        };
        binder.Require(
            remote is null || !options.IsLoopbackOnly,
            section,
            key,
            $"is required because {remote} is not a loopback address; {remedy}");
    }

    /// <summary>Accepts a map from ID to address, or a list of objects shaped like <see cref="Peer"/>.</summary>
    internal IEnumerable<Peer> ReadPeers()
    {
        foreach (IConfigurationSection entry in binder.Children(section.GetSection("Peers")))
        {
            bool isObject = entry.GetChildren().Any();
            IConfigurationSection address = isObject ? entry.GetSection("Address") : entry;
            if (isObject)
            {
                binder.RequireKnownKeys(entry, "Replica", "Address");
            }

            if (!uint.TryParse(isObject ? entry["Replica"] : entry.Key, CultureInfo.InvariantCulture, out uint id)
                || id == 0)
            {
                binder.Fail(entry, """needs a replica ID from 1; write Peers as { "1": "node1:7101", "2": ... }""");
            }
            else if (binder.Get<EndPoint>(address) is { } endPoint)
            {
                yield return new Peer(id, endPoint);
            }
            else
            {
                binder.Fail(address, "is required: a host and port, such as node1:7101");
            }
        }
    }

    /// <summary>This replica's entry in the peers supplies its default addresses.</summary>
    private EngineOptions SeparateSelf(EngineOptions options)
    {
        Peer? self = options.Peers.FirstOrDefault(peer => peer.Replica == options.Replica);
        bool hasListen = !ReferenceEquals(options.Listen, NoListen);
        binder.Require(
            self is not null || hasListen || binder.HasFailed(section.GetSection("Peers")),
            section,
            "Replica",
            $"is {options.Replica}, which is not in Peers; add it there, or set Listen");
        IPAddress local = options.IsLoopbackOnly ? IPAddress.Loopback
            : Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        return self is null ? options : options with
        {
            Peers = [.. options.Peers.Where(peer => !ReferenceEquals(peer, self))],
            Advertise = options.Advertise ?? self.EndPoint,
            IsAdvertiseDerived = options.Advertise is null,
            Listen = hasListen ? options.Listen
                : self.EndPoint as IPEndPoint ?? new(local, ((DnsEndPoint)self.EndPoint).Port),
        };
    }

    private EngineOptions Bind(EngineOptions options, string[] otherKeys)
    {
        const string Removed = "is no longer a setting; remove it. A group raises its level only after all its members "
            + "support it. To be able to go back, take a backup before you upgrade";
        binder.Require(!SettingsBinder.IsSet(section.GetSection("FeatureLevel")), section, "FeatureLevel", Removed);
        return binder.Bind(section, options, [.. AddressKeys, .. otherKeys]);
    }

    /// <returns>A path that is never empty, so that the engine's validation does not repeat the mistake.</returns>
    private string FindFile(string key, string path)
    {
        path = binder.FullPath(section.GetSection($"TransportSecurity:{key}"), path);
        string error = path.Length == 0 ? "is required: a PEM file" : $"names {path}, which is missing or unreadable";
        binder.Require(File.Exists(path), section, $"TransportSecurity:{key}", error);
        return path.Length == 0 ? key : path;
    }
}
