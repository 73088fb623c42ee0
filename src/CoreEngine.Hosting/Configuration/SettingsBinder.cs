using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net;
using System.Reflection;
using CoreEngine.Model;
using CoreEngine.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Copies configuration into option records and collects the first mistake of each key.</summary>
/// <remarks>The standard binder stops at the first invalid value and skips whatever it cannot convert.</remarks>
/// <param name="contentRoot">The base of relative paths, or null for the current directory.</param>
internal sealed class SettingsBinder(string? contentRoot)
{
    private readonly SortedDictionary<string, string> _errors = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>An empty value counts as absent, so that an environment variable can clear a setting.</summary>
    internal static bool IsSet(IConfigurationSection section) =>
        !string.IsNullOrWhiteSpace(section.Value) || section.GetChildren().Any(IsSet);

    internal void Require(bool holds, IConfigurationSection section, string key, string error)
    {
        if (!holds)
        {
            Fail(section.GetSection(key), error);
        }
    }

    internal void Fail(IConfigurationSection setting, string error) => _errors.TryAdd(setting.Path, error);

    /// <summary>Runs the application's callback. New options in place of a copy would silently lose the settings.
    /// </summary>
    /// <param name="otherKeys">The section's keys that the options do not hold.</param>
    internal T Configure<T>(IConfigurationSection section, T options, Func<T, T>? configure, params string[] otherKeys)
        where T : class, IConfigurable
    {
        options.IsFromHost = true;
        T result = configure?.Invoke(options) ?? options;
        foreach (IConfigurationSection setting in result.IsFromHost ? [] : section.GetChildren().Where(IsSet))
        {
            Require(
                otherKeys.Contains(setting.Key, StringComparer.OrdinalIgnoreCase),
                section,
                setting.Key,
                $"is discarded, because a callback returns new {typeof(T).Name}. Return 'options with {{ ... }}' "
                + "instead, or remove the setting");
        }

        return result;
    }

    internal bool HasFailed(IConfigurationSection section) =>
        _errors.Keys.Any(key => key.StartsWith(section.Path, StringComparison.OrdinalIgnoreCase));

    internal void ThrowIfFailed(IConfigurationSection section)
    {
        if (_errors.Count > 0)
        {
            throw new SettingsException(
                section.Path, [.. _errors.Select(static error => Escape($"{error.Key} {error.Value}"))]);
        }
    }

    /// <summary>Runs the engine's own validation, which names options without their subsection.</summary>
    internal void Validate(IConfigurationSection section, Action check) => OptionsCheck.Collect(check, (key, error) =>
    {
        IConfigurationSection? parent = section.GetChildren().FirstOrDefault(child => child[key] is not null);
        Fail((section[key] is null ? parent ?? section : section).GetSection(key), error);
    });

    /// <returns>The absolute path, or an empty one if there is none.</returns>
    internal string FullPath(IConfigurationSection setting, string? path) =>
        PathText.Resolve(path ?? "", contentRoot, error => Fail(setting, error));

    /// <summary>For a path that this instance does not use, and that may be meant for another machine.</summary>
    internal string UncheckedPath(string? path) => PathText.Resolve(path ?? "", contentRoot, static _ => { });

    /// <returns>The default value if the setting is absent or invalid.</returns>
    internal T? Get<T>(IConfigurationSection setting) =>
        Parse(setting, Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T)) is T value ? value : default;

    /// <summary>Sets the properties of a record that nothing else refers to yet.</summary>
    /// <param name="otherKeys">Keys that the caller reads itself.</param>
    internal T Bind<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        IConfigurationSection section, T defaults, params string[] otherKeys)
        where T : notnull
    {
        object target = defaults;
        PropertyInfo[] options = Array.FindAll(
            typeof(T).GetProperties(), option => option.CanWrite && !otherKeys.Contains(option.Name));
        RequireKnownKeys(section, [.. options.Select(static option => option.Name), .. otherKeys]);
        foreach (PropertyInfo option in options)
        {
            IConfigurationSection setting = section.GetSection(option.Name);
            if (IsSet(setting) && Read(setting, option.PropertyType, option.GetValue(target)) is { } value)
            {
                option.SetValue(target, value);
            }
        }

        return (T)target;
    }

    internal void RequireKnownKeys(IConfigurationSection section, params IReadOnlyCollection<string> known)
    {
        foreach (IConfigurationSection child in Children(section))
        {
            if (!known.Contains(child.Key, StringComparer.OrdinalIgnoreCase) && IsSet(child))
            {
                string? close = known.MinBy(key => StrayName.Distance(key, child.Key));
                Fail(child, close is null ? "is not used by the application"
                    : StrayName.Distance(close, child.Key) <= 2 ? $"is not known; did you mean {close}?"
                    : $"is not known; expected one of {string.Join(", ", known)}");
            }
        }
    }

    internal IEnumerable<IConfigurationSection> Children(IConfigurationSection section)
    {
        // Keys ignore case, so an unrelated variable such as COREENGINE gives the top-level section a value.
        if (!string.IsNullOrWhiteSpace(section.Value) && section.Path != section.Key)
        {
            Fail(section, $"is '{section.Value}'; expected a section with one key for each entry");
        }

        return section.GetChildren();
    }

    private object? Read(IConfigurationSection setting, Type type, object? current) => current switch
    {
        SnapshotOptions snapshots => Bind(setting, snapshots with { }),
        NamedDocumentOptions documents => Bind(setting, documents with { }),
        ClockBound clock => Bind(setting, clock),
        _ when type == typeof(LeaseOptions) => Bind(setting, new LeaseOptions()),
        _ when type == typeof(TransportSecurity) =>
            Bind(setting, new TransportSecurity { CertificateFile = "", KeyFile = "", TrustFile = "" }),
        _ when type == typeof(IReadOnlyList<int>) => Children(setting).Select(Get<int>).ToArray(),
        _ when type == typeof(IReadOnlyList<uint>) => Children(setting).Select(Get<uint>).ToArray(),
        _ when type == typeof(IReadOnlyList<string>) =>
            Children(setting).Select(Get<string>).OfType<string>().ToArray(),
        _ => Parse(setting, Nullable.GetUnderlyingType(type) ?? type),
    };

    private object? Parse(IConfigurationSection setting, Type type)
    {
        if (!IsSet(setting))
        {
            return null;
        }

        bool isSection = setting.GetChildren().Any(IsSet);
        (object? value, string expected) = SettingValues.Parse(type, setting.Value?.Trim() ?? string.Empty);
        if (value is null || isSection)
        {
            Fail(setting, isSection ? $"is a section; expected {expected}"
                : type.IsAssignableTo(typeof(EndPoint)) ? AddressText.Explain(setting.Value!, expected)
                : $"is {SettingText.Quote(setting.Value!)}; expected {expected}");
        }

        return value;
    }

    private static string Escape(string text) =>
        string.Concat(text.Select(static letter => char.IsControl(letter) ? $"\\x{(int)letter:x2}" : $"{letter}"));

    /// <summary>Puts each mistake on its own line.</summary>
    [SuppressMessage("Design", "CA1032", Justification = "callers see only the base type")]
    private sealed class SettingsException(string path, string[] errors)
        : OptionsValidationException(path, typeof(EngineOptions), errors)
    {
        public override string Message =>
            string.Join($"{Environment.NewLine}  ", Failures.Prepend("The CoreEngine configuration is invalid:"));
    }
}
