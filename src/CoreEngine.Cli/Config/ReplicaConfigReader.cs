using System;
using System.Collections;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Config;

/// <summary>Reads <c>replica.json</c>: JSON with comments and trailing commas. Nothing is silently ignored.</summary>
internal static class ReplicaConfigReader
{
    /// <summary>A file larger than this is not a configuration.</summary>
    private const int FileBytesMax = 1024 * 1024;

    /// <summary>Reads and checks a file. A relative data directory is resolved from the file's directory.</summary>
    /// <param name="replica">The value of <c>--replica</c>.</param>
    /// <param name="hostName">Null for this machine's.</param>
    /// <param name="variables">The environment, if variables that look like settings are to be refused.</param>
    /// <exception cref="BadInputException">Names everything that is wrong, with the remedies.</exception>
    internal static ReplicaConfig Load(
        string path, bool needsDirectory = true, uint? replica = null, string? hostName = null,
        IDictionary? variables = null)
    {
        // The file may be a pipe, which can be read only once.
        byte[] bytes = ReadFile(path);
        var complaints = new Complaints(path);

        // Addresses may contain the ID, which depends on other settings. A first reading finds it.
        ReplicaConfig? first = Read(bytes, complaints, self: 1);
        complaints.ThrowIfAny();
        uint self = LayoutSettings.Identify(first!, replica, hostName, complaints);
        complaints.ThrowIfAny();
        ReplicaConfig config = Read(bytes, complaints, self, Path.GetDirectoryName(Path.GetFullPath(path)) ?? ".")!;
        config.Options = LayoutSettings.Apply(config.Options, self);
        complaints.ThrowIfAny();
        ReplicaConfigCheck.Verify(config, complaints, needsDirectory && config.Layout is null);
        complaints.ThrowIfAny();
        if (variables is not null)
        {
            RefuseVariables(path, config, variables);
        }

        return config;
    }

    /// <summary>Reads the settings and records an error for each invalid one.</summary>
    /// <param name="self">The ID to put into addresses and paths, or 0.</param>
    /// <param name="folder">The base of relative paths, or null to leave them as they are.</param>
    /// <returns>Null if the bytes are no JSON object.</returns>
    internal static ReplicaConfig? Read(byte[] bytes, Complaints complaints, uint self = 0, string? folder = null)
    {
        if (Parse(bytes, complaints) is not { } file)
        {
            return null;
        }

        var config = new ReplicaConfig(file, self, key => file[key]?.Text() is not { } text ? ""
            : folder is null ? text
            : PathText.Resolve(self == 0 ? text : ClusterLayout.Expand(text, self), folder, error =>
                complaints.Add(key, error)));
        file.RejectUnknownKeys(
            $"is not a known setting; remove it, or use one of: {string.Join(", ", file.Keys.Distinct())}");
        string[] required = config.Layout is null
            ? ["replica", "directory", "listen", "client", "peers"]
            : ["replicas", "address", "cluster", "directory", "client"];
        foreach (string key in required.Except(file.Fields.Keys))
        {
            complaints.Add(key, "is missing; the sample replica.json shows it");
        }

        // An invalid ID reads as 0, and has its own message.
        bool isZero = config.Replica == 0 && file["replica"] is not null && !complaints.Any;
        complaints.Require(config.Layout is null || !isZero, "replica", "must be 1 or more");
        return config;
    }

    private static Setting? Parse(byte[] bytes, Complaints complaints)
    {
        try
        {
            // The settings point into the document, so it is left to the garbage collector.
            JsonElement root = JsonDocument.Parse(
                bytes, new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true }).RootElement;
            bool isObject = root.ValueKind == JsonValueKind.Object;
            complaints.Require(isObject, "file", "must hold one JSON object { ... }; copy the sample replica.json");
            return isObject ? new("", root, bytes, complaints) : null;
        }
        catch (JsonException error)
        {
            complaints.Add("file", $"is not JSON: {error.Message}", (int)(error.LineNumber ?? 0) + 1);
            return null;
        }
    }

    /// <summary>Refuses variables that look like settings, unless they repeat what applies anyway.</summary>
    private static void RefuseVariables(string path, ReplicaConfig config, IDictionary variables)
    {
        var complaints = new Complaints("environment");
        Setting file = config.File;
        string[] keys = [.. file.Keys];
        foreach (DictionaryEntry variable in variables)
        {
            (string name, string value) = ($"{variable.Key}", $"{variable.Value}");
            if (value.Length > 0 && StrayName.KeyOf(name, value, keys)?.Split(':')[0] is { } key)
            {
                complaints.Require(
                    StrayName.Repeats(value, key == "replica" ? $"{config.Replica}" : file[key]?.Scalar),
                    name,
                    $"has no effect, because the server reads only its file; unset it, and set \"{key}\" in {path}");
            }
            else if (value.Length > 0 && StrayName.KeyOf($"{name}_FILE", value, keys) is { } fileKey
                && fileKey.EndsWith("PasswordFile", StringComparison.Ordinal))
            {
                // If the file is set, the variable may serve a script that writes it, or a client.
                complaints.Require(
                    file[fileKey] is not null,
                    name,
                    $"has no effect, so no such password is required; write it into a file, and set \"{fileKey}\" in "
                    + $"{path} to that file");
            }
        }

        complaints.ThrowIfAny();
    }

    private static byte[] ReadFile(string path)
    {
        try
        {
            var file = new FileInfo(path);
            if (!file.Exists)
            {
                throw new BadInputException(
                    $"{path} does not exist; copy the sample replica.json and pass its path to --config");
            }

            return file.Length <= FileBytesMax
                ? Encoding.UTF8.GetBytes(File.ReadAllText(path))
                : throw new BadInputException($"{path} is too large for a configuration file ({file.Length} bytes)");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new BadInputException($"{path} cannot be read: {error.Message}", error);
        }
    }
}
