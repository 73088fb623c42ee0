using System;
using System.IO;
using System.Runtime.Versioning;
using System.Text;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Crypto.Tests;

[UnsupportedOSPlatform("windows")]
public sealed class KeyFileTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("coreengine-keys-").FullName;
    private readonly FrostShare[] _shares = FrostShare.Deal([1, 2]);

    public KeyFileTests()
    {
        PemFile.Create(At("members.pem"), isSecret: false, File.ReadAllText(AddKey(1)) + File.ReadAllText(AddKey(2)));
        Array.ForEach(_shares, share => new KeyDirectory(_path).Add(share));
    }

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [InstalledFact("openssl")]
    public void OpenSsl_reads_our_keys_and_verifies_a_threshold_signature()
    {
        Assert.Equal(OpenSsl("pkey -in replica-1.key -pubout"), OpenSsl("pkey -pubin -in replica-1.pub"));
        var network = new SigningNetwork(_shares);
        network.Run();
        File.WriteAllBytes(At("message"), SigningNetwork.Message);
        File.WriteAllBytes(At("signature"), network.Signatures[2]);
        Assert.Matches(
            "Success", OpenSsl("pkeyutl -verify -pubin -inkey threshold.pub -rawin -in message -sigfile signature"));
    }

    [InstalledFact("openssl")]
    public void We_read_the_keys_of_OpenSsl_or_say_why_not()
    {
        OpenSsl("genpkey -algorithm ed25519 -text -out replica-1.key");
        Assert.Equal(Pem.ReadPublicKey(OpenSsl("pkey -in replica-1.key -pubout")), KeyFiles.Load(_path, 1).Member.Key);
        OpenSsl("genpkey -algorithm x25519 -out replica-1.key");
        AssertFails<InvalidDataException>("replica-1.key: .*not an Ed25519 key");
        OpenSsl("genpkey -algorithm ed25519 -aes128 -pass pass:example -out replica-1.key");
        AssertFails<InvalidDataException>("replica-1.key: .*encrypted");
        OpenSsl("pkey -in replica-2.key -pubout -out members.pem");
        AssertFails<InvalidDataException>("members.pem: .*--import");
    }

    [Theory]
    [InlineData("replica-1.key", UnixFileMode.GroupWrite, 600)]
    [InlineData("replica-1.share", UnixFileMode.OtherRead, 600)]
    [InlineData("members.pem", UnixFileMode.OtherWrite, 644)]
    public void Unsafe_permissions_are_refused(string file, UnixFileMode extra, int remedy)
    {
        File.SetUnixFileMode(At(file), UnixFileMode.UserRead | extra);
        AssertFails<IOException>($"{file}: .*chmod {remedy}");
    }

    [Theory]
    [InlineData("members.pem")]
    [InlineData("threshold.pub")]
    [InlineData("replica-1.key")]
    [InlineData("replica-1.share")]
    public void Other_encodings_load_but_a_truncated_file_does_not(string file)
    {
        string text = File.ReadAllText(At(file));
        foreach (Encoding encoding in new[] { Encoding.UTF8, Encoding.Unicode })
        {
            File.WriteAllText(At(file), text.TrimEnd().ReplaceLineEndings("\r\n"), encoding);
            Assert.Equal(2, KeyFiles.Load(_path, 1).Trusted.Members.Count);
        }

        File.WriteAllText(At(file), text[..^10]);
        AssertFails<InvalidDataException>($"{file}: .*truncated");
    }

    [Fact]
    public void Keys_load_from_a_read_only_mount_of_symbolic_links()
    {
        // The kubelet's layout: NAME links to ..data/NAME, and ..data to the current version.
        string version = Directory.CreateDirectory(At("..2026")).FullName;
        Directory.CreateSymbolicLink(At("..data"), "..2026");
        foreach (string file in Directory.GetFiles(_path))
        {
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.GroupRead);
            File.Move(file, Path.Combine(version, Path.GetFileName(file)));
            File.CreateSymbolicLink(file, Path.Combine("..data", Path.GetFileName(file)));
        }

        GroupKeys keys = KeyFiles.Load(_path, 1);
        Assert.NotNull(keys.ShareFor(keys.Trusted.CreateRing(default)));
        File.SetUnixFileMode(Path.Combine(version, "replica-1.key"), UnixFileMode.UserRead | UnixFileMode.OtherRead);
        AssertFails<IOException>("replica-1.key: Other users");
    }

    [Fact]
    public void Recent_keys_are_optional_but_never_skipped()
    {
        Assert.Null(KeyFiles.Load(_path, 1).Recent);
        string rotated = AddKey(2);
        PemFile.Create(At("recent.pem"), isSecret: false, File.ReadAllText(rotated));
        Assert.Equal([KeyFiles.LoadMember(rotated)], KeyFiles.Load(_path, 1).Recent!.Members);

        File.WriteAllText(At("recent.pem"), "");
        AssertFails<InvalidDataException>("recent.pem: Expected");
    }

    [Fact]
    public void A_version_2_key_loads_only_if_its_public_key_matches()
    {
        // RFC 8410, section 10.3: a key with an attribute and its public key.
        byte[] encoded = Convert.FromBase64String(
            "MHICAQEwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhCoB8wHQYKKoZIhvcNAQkJFDEPDA1DdXJkbGUgQ2hh"
            + "aXJzgSEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=");
        using SigningKey key = Load(encoded);
        Assert.Equal(VerifyingKey.Read(encoded.AsSpan(^32)), key.Key);
        for (int length = 1; length < encoded.Length; length++)
        {
            Assert.Throws<InvalidDataException>(() => Load(encoded[..length]));
        }

        encoded[^1] ^= 1;
        Assert.Matches("does not match", Assert.Throws<InvalidDataException>(() => Load(encoded)).Message);

        static SigningKey Load(byte[] bytes) => SigningKey.FromPem(Pem.Write("PRIVATE KEY", bytes));
    }

    [Fact]
    public void The_share_of_another_replica_is_refused()
    {
        File.Copy(At("replica-2.share"), At("replica-1.share"), overwrite: true);
        AssertFails<InvalidDataException>("share of replica 2");
    }

    [Fact]
    public void Reloading_adds_a_new_key_and_keeps_the_old_one()
    {
        GroupKeys keys = KeyFiles.Load(_path, 1);
        KeyRing before = keys.Trusted.CreateRing(default);
        AddKey(11);
        Assert.Equal(At("replica-1.2.pub"), AddKey(1));
        KeyRing after = KeyFiles.LoadMembers(At("replica-1.2.pub"));
        Assert.Null(keys.SignerFor(after));

        KeyFiles.Reload(_path, keys);
        Assert.Equal(after[0], keys.Member);
        Assert.All([before, after], ring => Assert.Equal(ring[0].Key, keys.SignerFor(ring)!.Key));
        Assert.Equal(Assert.Single(keys.Trusted.ThresholdKeys), keys.ShareFor(before)!.GroupKey);
        Assert.Null(keys.ShareFor(after));
    }

    private string At(string name) => Path.Combine(_path, name);

    private string AddKey(uint replica)
    {
        using SigningKey key = SigningKey.Generate();
        return new KeyDirectory(_path).Add(replica, key);
    }

    private void AssertFails<T>(string pattern)
        where T : Exception => Assert.Matches(pattern, Assert.Throws<T>(() => KeyFiles.Load(_path, 1)).Message);

    private string OpenSsl(string arguments) =>
        ChildProcess.Run(["openssl", .. arguments.Split(' ')], new() { Directory = _path }).RequireSuccess();
}
