using System;
using System.Buffers.Text;
using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace CoreEngine.Settings;

/// <summary>Reads a file with one password or token on each line. No message shows any of its text.</summary>
internal static class SecretFile
{
    private const int TokenLengthMin = 16;

    /// <exception cref="IOException">The file is unreadable, has no password, or has an ambiguous line.</exception>
    internal static string[] ReadPasswords(string path) => Read(path, "password", static _ => null);

    /// <exception cref="IOException">As for passwords, or a token is weak or does not fit an HTTP header.</exception>
    internal static string[] ReadTokens(string path) => Read(path, "token", static token =>
        token.Length >= TokenLengthMin && !token.AsSpan().ContainsAnyExceptInRange('!', '~') ? null
        : $"must be a token of at least {TokenLengthMin} ASCII characters without spaces; 'openssl rand -hex 32' "
            + "prints one");

    /// <summary>The lines of a file that may have been refused. A secret that is not among them is revoked.</summary>
    /// <returns>None if the file is unreadable. Null for a pipe, which is empty once it has been read.</returns>
    internal static string[]? TryReadLines(string path)
    {
        try
        {
            using var reader = new StreamReader(path);
            return reader.BaseStream.CanSeek
                ? reader.ReadToEnd().Split(['\r', '\n'], StringSplitOptions.TrimEntries)
                : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static string[] Read(string path, string kind, Func<string, string?> findMistake)
    {
        List<string> secrets = [];
        foreach ((int index, string line) in ReadLines(path).Select(static line => line.Trim()).Index())
        {
            if (line.Length > 0 && !IsComment(line))
            {
                secrets.Add((FindAmbiguity(line, kind) ?? findMistake(line)) is { } mistake
                    ? throw new IOException($"{path}, line {index + 1}: {mistake}")
                    : line);
            }
        }

        return secrets is []
            ? throw new IOException($"{path} contains no {kind}; write one on a line that is not a comment")
            : [.. secrets];
    }

    private static string[] ReadLines(string path)
    {
        try
        {
            return File.ReadAllLines(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"cannot read {path}: {error.Message}", error);
        }
    }

    /// <summary>The first word must be all markers, because a Base64 password can begin with two slashes.</summary>
    private static bool IsComment(string line) => !line.Split()[0].AsSpan().ContainsAnyExcept("#/;");

    private static string? MarkerOf(string text) => text switch
    {
        ['#' or ';', ..] => text[..1],
        ['/', '/', ..] => "//",
        _ => null,
    };

    /// <summary>Skipping "#abc" could lock its user out, and accepting it could admit a revoked one.</summary>
    private static string? FindAmbiguity(string line, string kind) => line switch
    {
        _ when MarkerOf(line) is { } marker && (line.Any(char.IsWhiteSpace) || !Base64.IsValid(line)) =>
            $"begins with {marker} and no space, so it could be a comment or a {kind}. Put a space after the {marker} "
            + $"of a comment, or choose a {kind} that does not begin with {marker}",
        _ when line.Split().Skip(1).Any(static word => MarkerOf(word) is not null) =>
            $"could be a {kind} with a comment after it. Put the comment on its own line, or choose another {kind}",
        _ when line.Any(static letter => letter != '\t' && SettingText.IsHidden(letter)) =>
            "has a hidden character, or bytes that are not text. Type the line again, and save the file as UTF-8",
        _ => null,
    };
}
