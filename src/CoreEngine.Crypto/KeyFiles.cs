using System;
using System.IO;
using System.Linq;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto;

/// <summary>Loads the PEM files that <c>coreengine keys</c> writes.</summary>
/// <remarks>
/// Each method throws <see cref="IOException"/> if a file is missing or its permissions are unsafe,
/// <see cref="UnauthorizedAccessException"/> if it is unreadable and <see cref="InvalidDataException"/> if it is
/// invalid.
/// </remarks>
public static class KeyFiles
{
    /// <summary>Loads the root of trust and all of one replica's private keys and threshold shares.</summary>
    /// <remarks>A file recent.pem, in the format of members.pem, becomes <see cref="GroupKeys.Recent"/>.</remarks>
    public static GroupKeys Load(string directory, uint replica)
    {
        TrustedKeys trusted = LoadTrusted(directory);
        SigningKey[] signers = LoadSigners(directory, replica);
        string recent = new KeyDirectory(directory).Recent;
        var keys = new GroupKeys(replica, signers[0], trusted)
        {
            Recent = Path.Exists(recent) ? Ed25519Keys.Trust(LoadMembers(recent).Members) : null,
        };
        AddAll(directory, keys, signers);
        return keys;
    }

    /// <summary>Adds private keys and shares that were created since <see cref="Load"/>.</summary>
    /// <remarks>May be called while groups are open, by one thread at a time.</remarks>
    public static void Reload(string directory, GroupKeys keys)
    {
        ArgumentNullException.ThrowIfNull(keys);
        AddAll(directory, keys, LoadSigners(directory, keys.Replica));
    }

    /// <summary>Loads the public keys that verify a group's proofs.</summary>
    /// <param name="path">A key directory, or its members.pem to leave out the threshold keys.</param>
    public static TrustedKeys LoadTrusted(string path)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        var directory = new KeyDirectory(path);
        return Ed25519Keys.Trust(
            LoadMembers(Directory.Exists(path) ? directory.Members : path).Members,
            [.. directory.ThresholdKeys.Select(static file => PemFile.Read(file, isSecret: false, Pem.ReadPublicKey))]);
    }

    /// <summary>Loads one replica's public key, such as replica-5.pub, for a membership change.</summary>
    public static MemberKey LoadMember(string path) => LoadMembers(path).Members is [MemberKey member]
        ? member
        : throw new InvalidDataException($"{path}: The file lists several replicas. Use one replica's .pub file.");

    internal static KeyRing LoadMembers(string path) => PemFile.Read(path, isSecret: false, Pem.ReadMembers);

    /// <summary>Loads at least one private key, oldest first.</summary>
    internal static SigningKey[] LoadSigners(string directory, uint replica)
    {
        string[] files = [.. new KeyDirectory(directory).PrivateKeys(replica)];
        return files.Length > 0
            ? Array.ConvertAll(files, static file => PemFile.Read(file, isSecret: true, SigningKey.FromPem))
            : throw new FileNotFoundException(
                $"{directory}: Expected a directory with replica-{replica}.key. Copy the key there, or create one for "
                + $"a new member with 'coreengine keys add --replica {replica}'.");
    }

    private static void AddAll(string directory, GroupKeys keys, SigningKey[] signers)
    {
        foreach (string file in new KeyDirectory(directory).Shares(keys.Replica))
        {
            FrostShare share = PemFile.Read(file, isSecret: true, FrostShare.FromPem);
            keys.AddShare(share.Replica == keys.Replica
                ? share
                : throw new InvalidDataException(
                    $"{file}: This is the share of replica {share.Replica}. Copy that of replica {keys.Replica}."));
        }

        Array.ForEach(signers, signer => keys.AddSigner(signer));
    }
}
