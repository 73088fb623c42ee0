using System;
using System.Reflection;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting.Caching;

/// <summary>The application's <c>HybridCacheOptions</c>, under the settings of the engine's own registration.</summary>
/// <remarks>That type is in a package which only some applications have, so it is found by name. A limit that still
/// has the package's default does not apply: the engine's own are higher, and applications rely on them.</remarks>
internal sealed record HybridSettings(HybridCacheEntryOptions? Defaults, long ValueBytesMax, int KeyLengthMax)
{
    private const string TypeName =
        "Microsoft.Extensions.Caching.Hybrid.HybridCacheOptions, Microsoft.Extensions.Caching.Hybrid";

    private const string ServiceName =
        $"Microsoft.Extensions.Options.IOptions`1[[{TypeName}]], Microsoft.Extensions.Options";

    internal static HybridSettings Read(IServiceProvider services, HybridCacheEntryOptions? own)
    {
        var type = Type.GetType(TypeName);
        if (type is null || services.GetService(Type.GetType(ServiceName)!) is not IOptions<object> options)
        {
            return new(own, long.MaxValue, CacheKey.LengthMax);
        }

        object? unchanged = Activator.CreateInstance(type);
        var entries = (HybridCacheEntryOptions?)Changed(type.GetProperty("DefaultEntryOptions"));
        return new(
            new()
            {
                Expiration = own?.Expiration ?? entries?.Expiration,
                LocalCacheExpiration = own?.LocalCacheExpiration ?? entries?.LocalCacheExpiration,
                Flags = own?.Flags ?? entries?.Flags,
            },
            (long?)Changed(type.GetProperty("MaximumPayloadBytes")) ?? long.MaxValue,
            int.Min((int?)Changed(type.GetProperty("MaximumKeyLength")) ?? int.MaxValue, CacheKey.LengthMax));

        object? Changed(PropertyInfo? property)
        {
            object? value = property!.GetValue(options.Value);
            return Equals(value, property.GetValue(unchanged)) ? null : value;
        }
    }
}
