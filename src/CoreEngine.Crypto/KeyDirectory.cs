using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto;

/// <summary>The layout of a key directory. Newer files get a generation: replica-1.key, replica-1.2.key.</summary>
internal sealed class KeyDirectory(string path)
{
    internal string Members => Path.Combine(path, "members.pem");

    internal string Recent => Path.Combine(path, "recent.pem");

    internal IEnumerable<string> ThresholdKeys => Existing("threshold", "pub");

    internal IEnumerable<string> PrivateKeys(uint replica) => Existing(Stem(replica), "key");

    internal IEnumerable<string> Shares(uint replica) => Existing(Stem(replica), "share");

    /// <summary>Saves a replica's next key pair and returns the path of the public half.</summary>
    internal string Add(uint replica, SigningKey key)
    {
        string member = Pem.Write(MemberKey.Create(replica, key));
        string privatePath = Next(Stem(replica), "key", "pub");
        string publicPath = Path.ChangeExtension(privatePath, "pub");
        PemFile.Create(privatePath, isSecret: true, key.ExportPem());
        PemFile.Create(publicPath, isSecret: false, member);
        return publicPath;
    }

    /// <summary>Saves a share, and its public key unless that is present. Returns the path of the share.</summary>
    internal string Add(FrostShare share)
    {
        if (!ThresholdKeys.Any(file => PemFile.Read(file, isSecret: false, Pem.ReadPublicKey) == share.GroupKey))
        {
            PemFile.Create(Next("threshold", "pub"), isSecret: false, Pem.Write(share.GroupKey));
        }

        string sharePath = Next(Stem(share.Replica), "share");
        PemFile.Create(sharePath, isSecret: true, share.ExportPem());
        return sharePath;
    }

    private static string Stem(uint replica) => $"replica-{replica}";

    private string PathOf(string stem, long generation, string extension) =>
        Path.Combine(path, generation == 1 ? $"{stem}.{extension}" : $"{stem}.{generation}.{extension}");

    /// <summary>Lists the files of all generations, oldest first.</summary>
    private IEnumerable<string> Existing(string stem, string extension) =>
        Generations(stem, extension).Order().Select(generation => PathOf(stem, generation, extension));

    private string Next(string stem, params string[] extensions) => PathOf(
        stem, extensions.SelectMany(extension => Generations(stem, extension)).Append(0).Max() + 1L, extensions[0]);

    private IEnumerable<int> Generations(string stem, string extension)
    {
        foreach (string file in Directory.Exists(path) ? Directory.GetFiles(path, $"{stem}*.{extension}") : [])
        {
            string middle = Path.GetFileName(file).Split('.')[1];
            int generation = int.TryParse(middle, CultureInfo.InvariantCulture, out int parsed) ? parsed : 1;
            if (string.Equals(Path.GetFileName(PathOf(stem, generation, extension)), Path.GetFileName(file),
                StringComparison.Ordinal))
            {
                yield return generation;
            }
        }
    }
}
