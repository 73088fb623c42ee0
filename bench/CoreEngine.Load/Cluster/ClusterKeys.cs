using System.IO;
using CoreEngine.Crypto;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;

namespace CoreEngine.Load.Cluster;

/// <summary>Signing keys and threshold shares, stored beside a cluster's data directories.</summary>
internal static class ClusterKeys
{
    internal static void Create(string clusterDirectory, uint[] replicas)
    {
        var keys = new KeyDirectory(Path.Combine(clusterDirectory, "keys"));
        foreach (FrostShare share in FrostShare.Deal(replicas))
        {
            using var key = SigningKey.Generate();
            File.AppendAllText(keys.Members, File.ReadAllText(keys.Add(share.Replica, key)));
            _ = keys.Add(share);
        }
    }

    internal static GroupKeys Load(string replicaDirectory, uint replica) =>
        KeyFiles.Load(Path.Combine(replicaDirectory, "..", "keys"), replica);
}
