using System;
using System.CommandLine;
using System.IO;
using System.Security.Cryptography;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine certificates</c>: an authority and certificates for one cluster.</summary>
internal static class CertificatesCommand
{
    private const int ReplicasTop = Limits.ReplicasMax;
    private const int DaysTop = 3650;

    internal static Command Create()
    {
        var cluster =
            Syntax.Required<string>("--cluster", "The cluster's name, or the ID that 'coreengine format' printed.");
        var replicas = Syntax.Option<int>("--replicas", 3, "Issues certificates for replicas 1 to this ID.");
        var directory =
            Syntax.Option<string>("--out", "certificates", "The output directory, created if missing.").AsPath();
        var days = Syntax.Option<int>("--days", DaysTop, "Validity period in days. It ends with the CA's at most.");
        var newAuthority = Syntax.Option<bool>(
            "--new-authority",
            "Only creates a new CA and adds it to trust.pem. Later runs issue certificates from it.");
        var dropOld = Syntax.Option<bool>("--drop-old-authorities", "Only removes older CAs from trust.pem.");
        var client = Syntax.Option<bool>(
            "--client", "Also issues client.pem, for instances without a disk. Later runs renew it.");
        var command = new Command(
            "certificates",
            "Creates a CA and a certificate for each replica. Run it again to renew the certificates.")
        {
            cluster, replicas, directory, days, newAuthority, dropOld, client,
        };
        command.SetAction(parsed => Run(
            FormatCommand.ReadCluster(cluster.Name, parsed.GetRequiredValue(cluster))!.Value,
            parsed.RequireRange(replicas, 1, ReplicasTop),
            parsed.GetRequiredValue(directory),
            TimeSpan.FromDays(parsed.RequireRange(days, 1, DaysTop)),
            (parsed.GetValue(newAuthority), parsed.GetValue(dropOld), parsed.GetValue(client))));
        return command;
    }

    private static int Run(
        ClusterId cluster, int replicas, string directory, TimeSpan life, (bool, bool, bool) flags)
    {
        (bool newAuthority, bool dropOld, bool hasClient) = flags;
        var files = new TestCertificateFiles(directory);
        try
        {
            if (!newAuthority && !dropOld)
            {
                return Issue(files, cluster, replicas, directory, life, hasClient);
            }

            if (!File.Exists(files.Authority))
            {
                throw new BadInputException(
                    $"--out: there is no authority in {directory} yet; run without --new-authority and "
                    + "--drop-old-authorities first");
            }

            return newAuthority ? ReplaceAuthority(files, cluster, dropOld) : DropOld(files);
        }
        catch (CryptographicException error)
        {
            throw new BadInputException(
                $"--out: the CA in {directory} cannot be used: {error.Message}; choose another directory", error);
        }
    }

    private static int Issue(
        TestCertificateFiles files, ClusterId cluster, int replicas, string directory, TimeSpan life, bool hasClient)
    {
        if (File.Exists(files.Trust) && !File.Exists(files.AuthorityKey))
        {
            throw new BadInputException(
                $"--out: {directory} has a trust.pem but no authority.key, and the replicas would reject certificates "
                + "from a new CA; put the key back, rotate the CA with --new-authority, or choose another directory");
        }

        bool isNew = files.EnsureAuthority(cluster);
        DateTimeOffset end = default;
        for (uint replica = 1; replica <= replicas; replica++)
        {
            end = files.Issue(cluster, replica, life);
        }

        Console.WriteLine(
            $"{(isNew ? "created a CA and" : "renewed")} the certificates of replicas 1 to {replicas} of cluster "
            + $"{cluster} in {directory}, valid until {end:u}");
        if (files.Of(PeerName.Client) is var client && (hasClient || File.Exists(client.Certificate)))
        {
            _ = files.Issue(cluster, PeerName.Client, life);
            Console.WriteLine($"issued {client.Certificate} and {client.Key}, which all clients may share");
        }

        Console.WriteLine(
            "keep authority.key off the replicas: anyone who can read it can issue certificates that they trust");
        if (isNew)
        {
            Console.WriteLine();
            Console.WriteLine("next: add this to the configuration of replica 1, and likewise for the others:");
            Console.WriteLine(
                $"  \"tlsCertificate\": \"{files.Of(1).Certificate}\", \"tlsKey\": \"{files.Of(1).Key}\", "
                + $"\"tlsTrust\": \"{files.Trust}\"");
        }

        return ExitCode.Ok;
    }

    private static int ReplaceAuthority(TestCertificateFiles files, ClusterId cluster, bool dropOld)
    {
        if (dropOld)
        {
            throw new BadInputException(
                "--drop-old-authorities: cannot be combined with --new-authority; every replica needs a certificate "
                + "from the new CA first");
        }

        files.ReplaceAuthority(cluster);
        Console.WriteLine("created a new CA; the replicas trust both CAs once they reload trust.pem");
        Console.WriteLine("next: wait for tlsReloadSeconds, then run again without --new-authority");
        return ExitCode.Ok;
    }

    private static int DropOld(TestCertificateFiles files)
    {
        files.DropOldAuthorities();
        Console.WriteLine("trust.pem now contains only the current CA");
        return ExitCode.Ok;
    }
}
