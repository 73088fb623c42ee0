using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using CoreEngine.Crypto;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Cli.Keys;

/// <summary><c>coreengine keys</c>: creates and checks signing keys. It never overwrites a file.</summary>
internal static class KeysCommand
{
    private static readonly Option<string> Folder = new Option<string>("--dir", "--out")
    {
        Description = "The key directory, created if missing.",
        DefaultValueFactory = static _ => "keys",
        Recursive = true,
    }.AsPath();

    private static readonly Option<uint> Replica = Syntax.Required<uint>("--replica", "The replica's ID.");

    private static readonly Option<string?> Members = Syntax.Option<string?>(
        "--members", "The concatenated .pub files of the current members. Default: members.pem in the key directory.");

    internal static Command Create()
    {
        var replicas = Syntax.Option<int>("--replicas", 4, "Creates keys for replicas 1 to this ID.");
        var import = Syntax.Option<string?>("--import", "Uses this Ed25519 private key (PKCS #8 PEM).");
        var exchange = Syntax.Required<string>(
            "--exchange", "A directory for the members' messages, shared or copied between them. It holds no secret.")
            .AsPath();
        var add = new Command("add", "Creates one replica's first or next key.") { Replica, import };
        var deal = new Command("deal", "Creates a threshold key and all of its shares on this machine.") { Members };
        var dkg = new Command("dkg", "Takes this replica's next step in creating a threshold key without a dealer.")
        {
            Replica, Members, exchange,
        };
        var show = new Command("show", "Checks the key directory and lists its public keys.");
        var keys = new Command("keys", "Creates all Ed25519 keys and threshold shares for a new cluster.")
        {
            Folder, replicas, add, deal, dkg, show,
        };
        Prints(keys, (parsed, folder) => CreateAll(folder, parsed.GetRequiredValue(replicas)));
        Prints(add, (parsed, folder) => Add(folder, ReplicaOf(parsed), parsed.GetValue(import)));
        Prints(deal, (parsed, folder) => Deal(folder, MembersOf(parsed, folder)));
        Prints(dkg, (parsed, folder) => new KeyCeremony(
            folder, parsed.GetRequiredValue(exchange), MembersOf(parsed, folder), ReplicaOf(parsed)).Advance());
        Prints(show, (_, folder) => Show(folder));
        return keys;
    }

    /// <summary>Creates the keys of replicas 1 to <paramref name="replicas"/> and describes them.</summary>
    internal static string CreateAll(string folder, int replicas)
    {
        if (replicas is < 1 or > Limits.ReplicasMax)
        {
            throw new BadInputException($"--replicas: is {replicas}; use 1 to {Limits.ReplicasMax}");
        }

        if (Directory.Exists(folder) && Directory.EnumerateFileSystemEntries(folder).Any())
        {
            throw new BadInputException(
                $"--dir: {folder} is not empty; choose a new directory, or add one key with 'coreengine keys add'");
        }

        var directory = new KeyDirectory(folder);
        string members = string.Concat(Enumerable.Range(1, replicas).Select(replica =>
        {
            using SigningKey key = SigningKey.Generate();
            return File.ReadAllText(directory.Add((uint)replica, key));
        }));
        PemFile.Create(directory.Members, isSecret: false, members);
        return $"created keys for replicas 1 to {replicas} in {folder}\n{Deal(folder, Pem.ReadMembers(members))}\n"
            + "next: add \"protocol\": \"hotstuff\" and \"keys\": \"DIRECTORY\" to each replica's configuration";
    }

    private static void Prints(Command command, Func<ParseResult, string, string> action) => command.SetAction(
        parsed => Console.WriteLine(parsed.GetValue(Folder) is { Length: > 0 } folder
            ? KeyInput.Read(() => action(parsed, folder))
            : throw new BadInputException("--dir: is empty; name a directory")));

    private static uint ReplicaOf(ParseResult parsed) => parsed.GetRequiredValue(Replica) is > 0 and var replica
        ? replica
        : throw new BadInputException("--replica: is 0; replica IDs start at 1");

    private static KeyRing MembersOf(ParseResult parsed, string folder) =>
        KeyFiles.LoadMembers(parsed.GetValue(Members) ?? new KeyDirectory(folder).Members);

    private static string Add(string folder, uint replica, string? import)
    {
        using SigningKey key =
            import is null ? SigningKey.Generate() : PemFile.Read(import, isSecret: true, SigningKey.FromPem);
        return $"created {new KeyDirectory(folder).Add(replica, key)} and its private key; the public key is {key.Key}"
            + "\nnext: for a new cluster, concatenate all members' .pub files into members.pem; for a running one, "
            + "pass the file to 'coreengine admin add --key' or 'admin rotate-key'";
    }

    private static string Deal(string folder, KeyRing ring)
    {
        FrostShare[] shares = FrostShare.Deal([.. ring.Members.Select(static member => member.Replica)]);
        Array.ForEach(shares, share => new KeyDirectory(folder).Add(share));
        return $"created threshold key {shares[0].GroupKey} ({ring.Quorum} of {ring.Count})\n"
            + "give each replica the public files and only its own .key and .share files, then delete the secrets here";
    }

    private static string Show(string folder)
    {
        TrustedKeys trusted = KeyFiles.LoadTrusted(folder);
        return string.Join('\n', (string[])
        [
            .. trusted.Members.Select(static member => $"initial member {member.Replica}: {member.Key}"),
            .. trusted.ThresholdKeys.Select(static key => $"threshold key: {key}"),
            .. Secrets("*.key", static text =>
            {
                using SigningKey key = SigningKey.FromPem(text);
                return $"private key of {key.Key}";
            }),
            .. Secrets("*.share", static text => $"share of {FrostShare.FromPem(text).GroupKey}"),
        ]);

        string[] Secrets(string pattern, Func<string, string> describe) =>
        [
            .. Directory.GetFiles(folder, pattern).Order(StringComparer.Ordinal)
                .Select(file => $"{Path.GetFileName(file)}: {PemFile.Read(file, isSecret: true, describe)}"),
        ];
    }
}
