using System;
using System.Linq;
using System.Reflection;
using CoreEngine.Model;
using CoreEngine.Settings;
using Microsoft.Extensions.Configuration;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Finds settings outside the section, where they would have no effect.</summary>
/// <remarks>The rest of the configuration is the application's, so a key counts only if its name shows that it was
/// meant for the engine. No message shows a value, which could be the application's secret.</remarks>
internal static class StraySettings
{
    private static readonly string[] Keys =
    [
        .. typeof(EngineOptions).GetProperties()
            .Where(static option => option.CanWrite && !option.PropertyType.IsAssignableTo(typeof(Delegate)))
            .Select(static option => option.Name),
        .. EngineSettings.AddressKeys,
        .. HostSettings.OwnKeys,
    ];

    private static readonly string[] Children =
    [
        .. ((PropertyInfo[])
        [
            .. typeof(TransportSecurity).GetProperties(), .. typeof(BackupSchedule).GetProperties(),
            .. typeof(GroupOptions).GetProperties(), .. typeof(SnapshotOptions).GetProperties(),
            .. typeof(HotStuffOptions).GetProperties(), .. typeof(ClockBound).GetProperties(),
            .. typeof(DocumentOptions).GetProperties(), .. typeof(NamedDocumentOptions).GetProperties(),
        ]).Select(static option => option.Name),
        nameof(GroupOptions.HotStuff),
    ];

    internal static void Report(SettingsBinder binder, CoreEngineBuilder builder)
    {
        if (builder.Root is not { } root)
        {
            return;
        }

        IConfigurationSection section = builder.Section;
        foreach ((string path, string? value) in root.AsEnumerable())
        {
            // With an equal value nothing is lost, as when a script copies a variable into the section.
            if (!string.IsNullOrWhiteSpace(value) && KeyOf(path, value, builder) is { } key
                && !StrayName.Repeats(value, section[key]))
            {
                string meant = $"{section.Path}:{key}";
                binder.Fail(
                    root.GetSection(path),
                    $"has no effect; did you mean {meant}, or the variable {string.Join("__", meant.Split(':'))}? If "
                    + $"the key is your own, pass GetSection(\"{section.Path}\") to AddCoreEngine");
            }
        }
    }

    /// <returns>The key in the section that a path outside it stands for, or null.</returns>
    private static string? KeyOf(string path, string value, CoreEngineBuilder builder)
    {
        string[] parts = path.Split(':');
        int depth = Array.FindIndex(parts, static part => Is(part, StrayName.Product));
        string[] children = [.. builder.Groups.Keys, .. builder.Documents.Keys, .. Children];
        return depth switch
        {
            0 => null,
            > 0 => StrayName.KeyOf(string.Join(':', parts[depth..]), value, Keys, children),
            _ => StrayName.KeyOf(path, value, Keys, children) ?? (IsBeside(parts, builder) ? path : null),
        };
    }

    /// <summary>A brace closed too early leaves keys at the top level. Names such as Address are too common to judge,
    /// and a callback may read any key.</summary>
    private static bool IsBeside(string[] parts, CoreEngineBuilder builder) => parts switch
    {
        [var top, var name, _, ..] when Is(top, "Groups") =>
            builder.Groups.Any(group => Is(group.Key, name) && group.Value is null),
        [var top, var name, _, ..] when Is(top, "Documents") =>
            builder.Documents.Any(document => Is(document.Key, name) && document.Value is null),
        [var top, var key] when Is(top, "Backups") => builder.Backups is null
            && Array.Exists(typeof(BackupSchedule).GetProperties(), option => Is(option.Name, key)),
        _ => builder.Configure is null && Array.Exists(Keys, key => Is(key, parts[0]) && key.Count(char.IsUpper) > 1),
    };

    private static bool Is(string left, string right) => left.Equals(right, StringComparison.OrdinalIgnoreCase);
}
