using System.Linq;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.Shards;

/// <summary>Derives a shard's transport settings from the engine's options and its directory.</summary>
internal static class TransportSetup
{
    internal static CredentialStore OpenCredentials(
        EngineOptions options, TransportSecurity security, ShardStorage storage)
    {
        var files = new CredentialFiles(security.CertificateFile, security.KeyFile, security.TrustFile);
        ClusterId cluster = storage.Log.Identity.Cluster;
        return new CredentialStore(files, cluster, options.Replica, security.ReloadEvery, options.Report);
    }

    internal static TransportOptions OptionsOf(
        EngineOptions options, ShardStorage storage, CredentialStore? credentials)
    {
        return new TransportOptions
        {
            Replica = options.Replica,
            Incarnation = storage.Log.Identity.Incarnation,
            Cluster = storage.Log.Identity.Cluster,
            Admits = storage.Recovery.Peers.Admits,
            OnFeatures = storage.Recovery.Peers.RecordFeatures,
            AcceptsUnknown = true,
            DialsAll = options.Join,
            Listen = options.Listen,
            WarningAfter = options.PeerWarningAfter,
            Credentials = credentials,
            TrustedNetwork = options.TrustedNetwork,
            FabricProvider = options.FabricProviderInUse,
            Peers = [.. options.Peers.Select(static peer => new TransportPeer(peer.Replica, peer.EndPoint))],
            Seed = Ambient.NextRandom(),
            Shard = (byte)storage.Number,
            Shards = (byte)options.Shards,
            Wake = storage.Ring.Wake,
            Log = options.Report,
        };
    }
}
