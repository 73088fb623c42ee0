using System;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using CoreEngine.Crypto;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;

namespace CoreEngine.Cli.Keys;

/// <summary>Runs a distributed key generation through files, as far as the other members' messages allow.</summary>
internal sealed class KeyCeremony(string folder, string exchange, KeyRing ring, uint replica)
{
    private const string SeedLabel = "COREENGINE DKG SEED";
    private const string MessageLabel = "COREENGINE DKG MESSAGE";

    private string SeedFile => Path.Combine(folder, $"replica-{replica}.dkg");

    private string Restart => $"To start again, every member deletes its seed ({SeedFile}) and uses an empty exchange.";

    /// <summary>Takes every possible step and says what comes next.</summary>
    internal string Advance()
    {
        int index = ring.IndexOf(replica);
        using SigningKey signer =
            Array.Find(KeyFiles.LoadSigners(folder, replica), key => index >= 0 && key.Key == ring[index].Key)
            ?? throw new BadInputException($"--members: lists no key of replica {replica} that is in {folder}");
        if (!File.Exists(SeedFile))
        {
            if (File.Exists(MessageFile(1, replica)))
            {
                return File.Exists(MessageFile(2, replica)) && new KeyDirectory(folder).Shares(replica).Any()
                    ? "nothing to do: no key generation is in progress here; use an empty exchange to start one"
                    : throw new BadInputException($"The seed of this key generation is missing. {Restart}");
            }

            byte[] seed = RandomNumberGenerator.GetBytes(KeyGeneration.SeedBytes);
            PemFile.Create(SeedFile, isSecret: true, Pem.Write(SeedLabel, seed));
        }

        try
        {
            return Advance(new KeyGeneration(ring, replica, signer, PemFile.Read(SeedFile, isSecret: true, ReadSeed)));
        }
        catch (InvalidDataException error)
        {
            throw new BadInputException($"{error.Message}\n{Restart}", error);
        }
    }

    private static byte[] ReadSeed(string text) =>
        Pem.ReadOne(text, SeedLabel) is { Length: KeyGeneration.SeedBytes } seed
            ? seed
            : throw new InvalidDataException("The seed is corrupt.");

    private string Advance(KeyGeneration generation)
    {
        if (Exchange(1, generation.FirstRound(), out string waiting) is not { } first
            || Exchange(2, generation.SecondRound(first), out waiting) is not { } second)
        {
            return waiting;
        }

        FrostShare share = generation.Finish(first, second);
        string path = new KeyDirectory(folder).Add(share);
        File.Delete(SeedFile);
        return $"done: {path} is a share of threshold key {share.GroupKey} ({ring.Quorum} of {ring.Count})";
    }

    /// <summary>Publishes this replica's message. Returns all members' messages, or null if any is missing.</summary>
    private byte[][]? Exchange(int round, byte[] own, out string waiting)
    {
        if (!File.Exists(MessageFile(round, replica)))
        {
            PemFile.Create(MessageFile(round, replica), isSecret: false, Pem.Write(MessageLabel, own));
        }

        string[] files = [.. ring.Members.Select(member => MessageFile(round, member.Replica))];
        string missing = string.Join(", ", files.Where(static file => !File.Exists(file)).Select(Path.GetFileName));
        waiting = $"waiting: pass {MessageFile(round, replica)} to the others, and run this again with {missing}";
        return missing.Length > 0
            ? null
            : [.. files.Select(file => PemFile.Read(file, isSecret: false, text => Pem.ReadOne(text, MessageLabel)))];
    }

    private string MessageFile(int round, uint sender) => Path.Combine(exchange, $"round{round}-{sender}.pem");
}
